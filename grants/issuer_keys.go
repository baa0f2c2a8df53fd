package grants

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/sdk/verify"
)

// Fetch downloads the document at url, up to limit bytes.
type Fetch func(ctx context.Context, url string, limit int64) ([]byte, error)

// issuerKeys provides the keys of trusted JWT issuers, from their records or from their JWKS URLs. It is safe
// for concurrent use.
type issuerKeys struct {
	known  verify.KeySets // cached by JWKS text
	remote verify.RemoteSets
}

var errFetch = oauth.TemporarilyUnavailable.With("the keys of the token's issuer can't be fetched now; try again in a minute").WithRetryAfter(30)

// hasSigned reports whether a key of the issuer has signed the token. now is in Unix seconds. The error is an
// otherAlgError if the key is right, but the algorithm is not.
func (k *issuerKeys) hasSigned(ctx context.Context, i *state.TrustedIssuer, t *verify.Token, now int64) (bool, error) {
	var set *verify.KeySet
	var err error
	switch {
	case len(i.GetCertificates()) > 0:
		keys, err := namedKeys(i.GetCertificates(), t.Header.KeyID, now)
		if slices.ContainsFunc(keys, func(key verify.Key) bool { return t.Verify(key) == nil }) {
			return true, nil
		}
		for _, key := range keys {
			if alg := key.ExpectedAlg(t); alg != "" {
				return false, otherAlgError(alg)
			}
		}
		return false, err
	case len(i.GetJwks()) > 0:
		set, err = k.known.ParseCached(i.GetJwks())
	default:
		if set, err = k.remote.GetKeySet(ctx, i.GetTenant(), i.GetJwksUri(), t.Header.KeyID); errors.Is(err, verify.ErrNoSet) {
			err = errFetch
		}
	}
	if err != nil {
		return false, err
	}
	if _, err = set.Verify(t, ""); err == nil {
		return true, nil
	}
	if alg := set.ExpectedAlg(t, ""); alg != "" {
		return false, otherAlgError(alg)
	}
	return false, nil
}

// otherAlgError is the algorithm with which a key should have signed.
type otherAlgError string

func (e otherAlgError) Error() string { return "the key is registered for " + string(e) }

// namedKeys parses DER certificates and public keys, which have no key ids, and assigns kid to each. It skips
// certificates that are not valid at the time now.
func namedKeys(all [][]byte, kid string, now int64) ([]verify.Key, error) {
	var out []verify.Key
	for _, der := range all {
		key, err := verify.KeyOf(der)
		if err != nil {
			return nil, fmt.Errorf("stored key of a trusted issuer: %w", err)
		}
		if key.Certificate != nil && (now < key.Certificate.NotBefore.Unix() || key.Certificate.NotAfter.Unix() <= now) {
			continue
		}
		key.ID = kid
		out = append(out, key.Key)
	}
	return out, nil
}
