package clients

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	// rehashTimeout limits how long a request waits for the replacement of a slow hash.
	rehashTimeout = time.Second
)

// checkSlowHash validates the slow hash of an imported secret.
func checkSlowHash(method string, imported Secret) error {
	const field = "client_secret_hash"
	switch {
	case imported.Text != "" || imported.SHA256 != "":
		return fieldErrorf(field, "client_secret is given too; keep one of them")
	case !hasSecret(method):
		return fieldErrorf(field, "the client has no secret: it uses %s", method)
	case method == string(oauth.AuthSecretJWT):
		return fieldErrorf(field, "client_secret_jwt needs the secret itself; send client_secret, or omit both to generate a new one")
	case seal.CheckSecretHash(imported.SlowHash) != nil:
		return fieldErrorf(field, "must be a bcrypt hash with a cost of at most 13, or a PHC string of PBKDF2 with 1000 to 1500000 iterations; for other hashes, omit it to generate a secret")
	}
	return nil
}

// hasSlowHash reports whether a secret of the client still has the slow hash of another server.
func hasSlowHash(c *state.Client) bool {
	return slices.ContainsFunc(c.GetSecrets(), func(s *state.SecretHash) bool { return s.GetPhc() != "" })
}

// verifySlowHash reports whether the presented secret matches an unexpired slow hash of the client. After a
// match, it replaces that hash with the usual keyed hash (ADR 43).
func (a *Authenticator) verifySlowHash(ctx context.Context, v *state.View, client *state.Client, c *credentials, now int64) (bool, error) {
	if a.cfg.VerifySlowHash == nil || !mayLearnCause(v, client) {
		return false, nil
	}

	for i, s := range client.GetSecrets() {
		if s.GetPhc() == "" || hasExpired(s, now) {
			continue
		}
		for _, secret := range [...]string{c.secret, c.rawSecret} {
			if secret == "" || len(secret) > maxSecret {
				continue
			}

			correct, err := a.cfg.VerifySlowHash(ctx, client.GetTenant(), s.GetPhc(), secret)
			if err != nil {
				return false, err
			}
			if correct {
				// Only now can it be seen whether the hash was made from a replaced secret.
				if retired, err := a.cfg.Keys.isRetired(v, client, Secret{Text: secret}, s.GetId()); retired || err != nil {
					return false, err
				}
				c.secretID = s.GetId()
				a.replaceSlowHash(ctx, v, client, i, secret)
				return true, nil
			}
		}
	}
	return false, nil
}

// replaceSlowHash stores the keyed hash of the client's secret at index i. It reports no failure, because the
// slow hash stays valid and the next request tries again. A short secret keeps its slow hash, which is its only
// protection against guessing. A copy of a shared client changes only with its original.
func (a *Authenticator) replaceSlowHash(ctx context.Context, v *state.View, client *state.Client, i int, secret string) {
	key, version, err := a.cfg.Keys.Newest(v)
	readOnly := client.GetSharedBy() != "" || client.GetDisabled()
	if err != nil || len(secret) < minSecret || readOnly {
		return
	}

	next := proto.CloneOf(client)
	hash := seal.Hash(key, []byte(secret))
	next.Secrets[i].Hash = hash[:]
	next.Secrets[i].KeyVersion = version
	next.Secrets[i].Phc = ""

	ctx, cancel := context.WithTimeout(command.WithoutKey(ctx), rehashTimeout)
	defer cancel()
	_ = a.cfg.Propose.Commit(ctx, &command.PutClient{Client: next, Expect: client.GetGeneration()})
}
