package issuers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// Fetch downloads the document at url, up to limit bytes.
type Fetch func(ctx context.Context, url string, limit int64) ([]byte, error)

// Keys provides the keys of trusted JWT issuers, from their records or from their JWKS URLs. It is safe
// for concurrent use.
type Keys struct {
	Access *Access
	known  verify.KeySets // cached by JWKS text
	Remote verify.RemoteSets
}

var errFetch = oauth.TemporarilyUnavailable.With("the keys of the token's issuer can't be fetched now; try again in a minute").WithRetryAfter(30)

// rivalWait is how long a verified token waits for the keys of other records with its iss. One cluster that is
// down must not stop the others.
const rivalWait = time.Second

// loadedKeys is the result of loading a record's key set. set is nil if the record has PEM keys.
type loadedKeys struct {
	record *state.TrustedIssuer
	set    *verify.KeySet
	err    error
}

// FindSigner returns the one among the records of an iss whose key has signed the token. now is in Unix seconds.
// If none or several have the key, the error has the given code (ADR 34).
func (k *Keys) FindSigner(
	ctx context.Context, v *state.View, records []*state.TrustedIssuer, t *verify.Token, now int64, code oauth.Code,
) (*state.TrustedIssuer, error) {
	var likely, others []*state.TrustedIssuer // so that one cluster's tokens don't keep refetching the others' keys
	for _, i := range records {
		if len(records) > 1 && k.Remote.Lacks(k.Access.keySource(v, i), t.Header.KeyID) {
			others = append(others, i)
		} else {
			likely = append(likely, i)
		}
	}

	var failure error
	for _, group := range [...][]*state.TrustedIssuer{likely, others} {
		signers, err := k.listSigners(ctx, v, group, t, now)
		switch {
		case len(signers) == 1:
			return signers[0], nil
		case len(signers) > 1:
			return nil, code.With("several trusted issuers have the key that signed it; ask the tenant's administrator to check them")
		}
		failure = cmp.Or(failure, err)
	}

	if failure != nil {
		return nil, failure
	}
	return nil, code.With("no key of its issuer has signed it; look at its kid and alg, and whether a certificate of the issuer has expired")
}

// listSigners returns the records whose keys have signed the token, and the first error of the others.
func (k *Keys) listSigners(
	ctx context.Context, v *state.View, records []*state.TrustedIssuer, t *verify.Token, now int64,
) (signers []*state.TrustedIssuer, failure error) {
	if len(records) == 1 { // the usual case needs no channel, and no ctx.Done, which starts a timer
		if signed, err := k.load(ctx, v, records[0], t.Header.KeyID).hasSigned(t, now); !signed {
			if ctx.Err() != nil {
				return nil, errFetch
			}
			return nil, err
		}
		return records, nil
	}

	results := make(chan loadedKeys, len(records))
	for _, i := range records {
		if i.GetJwksUri() == "" {
			results <- k.load(ctx, v, i, t.Header.KeyID)
			continue
		}
		// The fetch has its own time limit and may outlive the request, whose memory is then used again.
		kid := strings.Clone(t.Header.KeyID)
		go func() { results <- k.load(context.Background(), v, i, kid) }()
	}

	var patience <-chan time.Time
	for range records {
		if len(signers) > 0 && patience == nil {
			patience = time.After(rivalWait)
		}
		select {
		case keys := <-results:
			signed, err := keys.hasSigned(t, now)
			if failure = cmp.Or(failure, err); signed {
				signers = append(signers, keys.record)
			}
		case <-patience:
			return signers, failure
		case <-ctx.Done():
			return nil, errFetch
		}
	}
	return signers, failure
}

func (k *Keys) load(ctx context.Context, v *state.View, i *state.TrustedIssuer, kid string) loadedKeys {
	keys := loadedKeys{record: i}
	switch {
	case len(i.GetCertificates()) > 0:
	case len(i.GetJwks()) > 0:
		keys.set, keys.err = k.known.ParseCached(i.GetJwks())
	default:
		if keys.set, keys.err = k.Remote.GetKeySetFrom(ctx, k.Access.keySource(v, i), kid); errors.Is(keys.err, verify.ErrNoSet) {
			keys.err = errFetch
		}
	}
	return keys
}

// hasSigned reports whether one of the keys has signed the token. now is in Unix seconds. The error is an
// OtherAlgError if the key is right, but the algorithm is not.
func (l loadedKeys) hasSigned(t *verify.Token, now int64) (bool, error) {
	if l.err != nil {
		return false, l.err
	}

	if l.set == nil {
		keys, err := namedKeys(l.record, t.Header.KeyID, now)
		if slices.ContainsFunc(keys, func(key verify.Key) bool { return t.Verify(key) == nil }) {
			return true, nil
		}
		for _, key := range keys {
			if alg := key.ExpectedAlg(t); alg != "" {
				return false, OtherAlgError(alg)
			}
		}
		return false, err
	}

	if _, err := l.set.Verify(t, l.record.GetSigningAlg()); err == nil {
		return true, nil
	}
	if alg := l.set.ExpectedAlg(t, l.record.GetSigningAlg()); alg != "" {
		return false, OtherAlgError(alg)
	}
	return false, nil
}

// OtherAlgError is the algorithm with which a key should have signed.
type OtherAlgError string

func (e OtherAlgError) Error() string { return "the key is registered for " + string(e) }

// namedKeys parses a record's certificates and public keys, which have no key ids, and assigns kid to each. It skips
// certificates that are not valid at the time now.
func namedKeys(record *state.TrustedIssuer, kid string, now int64) ([]verify.Key, error) {
	var out []verify.Key
	for _, der := range record.GetCertificates() {
		key, err := verify.KeyOf(der)
		if err != nil {
			return nil, fmt.Errorf("stored key of a trusted issuer: %w", err)
		}
		if key.Certificate != nil && (now < key.Certificate.NotBefore.Unix() || key.Certificate.NotAfter.Unix() <= now) {
			continue
		}
		key.ID = kid
		out = append(out, key.WithAlg(record.GetSigningAlg()))
	}
	return out, nil
}
