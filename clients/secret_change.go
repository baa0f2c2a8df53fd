package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/wording"
)

// SecretChange describes the secrets that a client should have (ADR 4). Its zero value changes nothing. Unless it
// generates a secret, applying it again changes nothing either.
type SecretChange struct {
	// Chosen becomes the current secret, unless it is that already. The current one then becomes the previous one.
	// A secret that has been replaced is refused.
	Chosen Secret
	// Generate asks for a new secret if none is chosen.
	Generate bool
	// ExpiresAt is the end of the current secret in Unix seconds, or 0 for none. With nil, a secret keeps its end,
	// and a new one has none.
	ExpiresAt *int64
	// Keep limits how long from now the previous secret stays valid. It never extends that time. With 0, the secret
	// may have leaked, so the registration access token ends too, which came with it and can get a new one. With nil, a secret that
	// this change replaces ends after DefaultKeep.
	Keep *time.Duration
}

// Values of SecretChange.Keep.
const (
	DefaultKeep               = 7 * 24 * time.Hour
	UntilNext   time.Duration = -1 // the previous secret stays valid until the next rotation
)

// maxSecretEnd is the year 2200 in Unix seconds. A larger number was probably meant as milliseconds.
const maxSecretEnd = 7_258_118_400

// SecretExpiry returns the end of the client's current secret in Unix seconds, or 0 if there is none.
func SecretExpiry(c *state.Client) int64 { return c.CurrentSecret().GetExpiresAt() / 1000 }

var errSecretEnd = fieldErrorf("client_secret_expires_at", "a time in the future is needed; %s",
	wording.TimeForms("client_secret_expires_at"))

// check validates the change for the client c, which will use method. now is in Unix seconds. A new client may bring
// a secret that has expired, so that an import does not revive it.
func (s *SecretChange) check(c *state.Client, method string, now int64) error {
	movesEnd := s.ExpiresAt != nil && *s.ExpiresAt != SecretExpiry(c)
	changesSecrets := s.Chosen != Secret{} || s.Keep != nil || movesEnd
	switch {
	case changesSecrets && c.GetSharedBy() != "":
		return fieldErrorf("client_secret", "the client belongs to the tenant %s, and only that tenant can change this field; leave it unchanged, or stop sharing the application", c.GetSharedBy())
	case s.Generate && !hasSecret(method):
		return fieldErrorf("token_endpoint_auth_method", "the client has no secret: it uses %s", method)
	case !movesEnd || *s.ExpiresAt == 0:
	case !hasSecret(method):
		return fieldErrorf("client_secret_expires_at", "the client has no secret: it uses %s", method)
	case *s.ExpiresAt < 0, *s.ExpiresAt > maxSecretEnd, *s.ExpiresAt <= now && c.GetGeneration() != 0:
		return errSecretEnd
	}
	return checkImported(method, s.Chosen)
}

// changeSecrets applies a change to c, and gives c a secret if its method needs one. It returns the secret only if
// it has generated it.
func (r *Registry) changeSecrets(v *state.View, m generator, c *state.Client, change SecretChange) (string, error) {
	if err := change.check(c, c.GetAuthMethod(), r.nowUnix(v)); err != nil {
		return "", err
	}
	if change.Keep != nil && *change.Keep <= 0 && *change.Keep != UntilNext {
		c.RegistrationToken = nil
	}
	if !hasSecret(c.GetAuthMethod()) {
		c.Secrets = nil
		return "", nil
	}

	if err := r.checkNotRetired(v, c, change.Chosen); err != nil {
		return "", err
	}
	before := c.CurrentSecret()
	generated, err := r.rotateIfNeeded(v, m, c, change)
	if err != nil {
		return "", err
	}

	now, current := max(r.cfg.Now().UnixMilli(), v.Clock()), c.CurrentSecret()
	if change.ExpiresAt != nil && *change.ExpiresAt != SecretExpiry(c) {
		current.ExpiresAt = *change.ExpiresAt * 1000
	}
	if before != nil && current != before && hasExpired(current, now) { // the caller has repeated the old secret's end
		return "", errSecretEnd
	}

	if change.Keep == nil && current != before {
		change.Keep = new(DefaultKeep)
	}
	if change.Keep != nil && *change.Keep != UntilNext && len(c.GetSecrets()) > 1 {
		if end := now + change.Keep.Milliseconds(); end <= now {
			c.Secrets = c.GetSecrets()[:1]
		} else if !hasExpired(c.GetSecrets()[1], end) {
			c.Secrets[1].ExpiresAt = end
		}
	}
	return generated, nil
}

// rotateIfNeeded gives c a new current secret if the change asks for one, or if c has none that its method can use.
func (r *Registry) rotateIfNeeded(v *state.View, m generator, c *state.Client, change SecretChange) (generated string, err error) {
	before, usable := c.CurrentSecret(), normalizeSecrets(c)
	chosen := change.Chosen != Secret{}
	current, err := r.cfg.Keys.isStoredAs(v, change.Chosen, before)
	wanted := (chosen || change.Generate) && !current
	if err != nil || usable && !wanted {
		return "", err
	}

	m.imported = change.Chosen
	if current { // its tokens name it by its ID
		m.secretID = before.GetId()
	}
	secret, err := r.newSecret(v, m, c)
	switch {
	case err != nil:
		return "", err
	case usable:
		c.Secrets = append(c.Secrets, before)
	case current: // the same secret, now sealed for client_secret_jwt
		c.Secrets[0].ExpiresAt = before.GetExpiresAt()
	}
	if chosen {
		return "", nil
	}
	return secret, nil
}

var errRetired = fieldErrorf("client_secret", "this secret has been replaced, and never becomes valid again; send the current one or a new one")

// checkNotRetired returns errRetired if a client with the tenant and ID of c has replaced the secret.
func (r *Registry) checkNotRetired(v *state.View, c *state.Client, secret Secret) error {
	if isCurrent, err := r.cfg.Keys.isStoredAs(v, secret, c.CurrentSecret()); isCurrent || err != nil || secret == (Secret{}) {
		return err
	}

	isRetired, err := r.cfg.Keys.isRetired(v, c, secret, "")
	if !isRetired && err == nil {
		isRetired, err = r.matchesRetiredSlowHash(v, c, secret.Text)
	}
	if isRetired {
		return errRetired
	}
	return err
}

// matchesRetiredSlowHash covers an imported secret that was replaced before its first use, of which no keyed hash is known.
func (r *Registry) matchesRetiredSlowHash(v *state.View, c *state.Client, text string) (bool, error) {
	if text == "" || r.cfg.VerifySlowHash == nil {
		return false, nil
	}
	const limit = 5 * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	retired, err := v.RetiredSecrets(c.GetTenant(), c.GetId())
	for _, row := range retired {
		if row.GetPhc() == "" {
			continue
		}
		if isSame, err := r.cfg.VerifySlowHash(ctx, c.GetTenant(), row.GetPhc(), text); isSame || err != nil {
			return isSame, err
		}
	}
	return false, err
}

// isRetired reports whether the secret is among the replaced ones of c, except for the one with the given ID.
func (k Keys) isRetired(v *state.View, c *state.Client, secret Secret, except string) (bool, error) {
	retired, err := v.RetiredSecrets(cmp.Or(c.GetSharedBy(), c.GetTenant()), c.GetId())
	for _, row := range retired {
		if isSame, err := k.isStoredAs(v, secret, row); isSame && row.GetId() != except || err != nil {
			return isSame, err
		}
	}
	return false, err
}

func hasValidPrevious(c *state.Client, now int64) bool {
	return len(c.GetSecrets()) > 1 && !hasExpired(c.GetSecrets()[1], now)
}

// describeSecrets says which secrets of c work at now, in Unix milliseconds.
func (r *Registered) describeSecrets(c *state.Client, now int64) {
	if hasValidPrevious(c, now) {
		r.PreviousSecretValid = true
		r.PreviousSecretExpiresAt = c.GetSecrets()[1].GetExpiresAt() / 1000
	}
	if hasExpired(c.CurrentSecret(), now) {
		warning := "client_secret: the secret has expired; rotate it, or change client_secret_expires_at"
		r.Warnings = append(r.Warnings, warning)
	}
}

// RotateSecret generates and returns a new client secret. keep is how long the previous secret stays valid;
// older secrets are dropped. A nonzero expect must match the client record's version.
func (r *Registry) RotateSecret(
	ctx context.Context, v *state.View, tenant, id string, keep time.Duration, expect uint64,
) (*Registered, error) {
	return r.UpdateSecrets(ctx, v, tenant, id, SecretChange{Generate: true, Keep: &keep}, expect)
}

// AddSecret adds a client secret with the given expiry time (zero means never). If the client already has two
// secrets, the older is dropped. keep is as in SecretChange. A nonzero expect must match the client record's version.
func (r *Registry) AddSecret(
	ctx context.Context, v *state.View, tenant, id string, until time.Time, keep *time.Duration, expect uint64,
) (*Registered, error) {
	change := SecretChange{Generate: true, Keep: keep}
	if !until.IsZero() {
		change.ExpiresAt = new(max(until.Unix(), r.nowUnix(v)+1)) // rounding must not put it in the past
	}
	return r.UpdateSecrets(ctx, v, tenant, id, change, expect)
}

// UpdateSecrets changes a client's secrets and nothing else. The result has the secret if this call generated it.
// A nonzero expect must match the client record's version.
func (r *Registry) UpdateSecrets(
	ctx context.Context, v *state.View, tenant, id string, change SecretChange, expect uint64,
) (*Registered, error) {
	old, err := clientForUpdate(v, tenant, id, &expect)
	if err != nil {
		return nil, err
	}
	return r.putWithSecrets(ctx, v, proto.CloneOf(old), change, expect)
}

// DropSecret ends a client secret by ID: at once, or the previous one after keep at the latest. It refuses to delete the
// last secret; disable or delete the client instead. A nonzero expect must match the client record's version.
func (r *Registry) DropSecret(ctx context.Context, v *state.View, tenant, id, secret string, keep time.Duration, expect uint64) error {
	old, err := clientForUpdate(v, tenant, id, &expect)
	if err != nil {
		return err
	}
	c := proto.CloneOf(old)
	c.Secrets = slices.DeleteFunc(c.GetSecrets(), func(s *state.SecretHash) bool { return s.GetId() == secret })
	switch {
	case len(c.GetSecrets()) == len(old.GetSecrets()):
		return explainMissingSecret(ctx, v, old, secret)
	case len(c.GetSecrets()) == 0:
		return fmt.Errorf("this is the last secret of the client; create another one first: %w", command.Conflict)
	case keep > 0 && old.CurrentSecret().GetId() == secret:
		return validation.Errorf("keep", "this is the newest secret; name the previous one, or leave keep out to end it now")
	case keep > 0:
		_, err = r.UpdateSecrets(ctx, v, tenant, id, SecretChange{Keep: &keep}, expect)
		return err
	}
	c.RegistrationToken = nil // as for SecretChange.Keep
	_, err = r.put(ctx, c, expect, "")
	return err
}

// explainMissingSecret returns command.NotFound, unless the request may be the repetition of one that has ended the secret.
func explainMissingSecret(ctx context.Context, v *state.View, c *state.Client, id string) error {
	retired, err := v.RetiredSecrets(c.GetTenant(), c.GetId())
	if err != nil {
		return err
	}
	if command.HasKey(ctx) && slices.ContainsFunc(retired, func(s *state.SecretHash) bool { return s.GetId() == id }) {
		return nil
	}
	return fmt.Errorf("secret %q: %w", id, command.NotFound)
}

// ErrNotRotated means that a client has no old secret to end as leaked.
var ErrNotRotated = errors.New("there is no old secret that still works or can have tokens; if the current one has leaked, rotate it first")

// EndLeakedSecrets ends a client's previous secret, and revokes the tokens of all secrets but the current one. A nonzero
// expect must match the client record's version.
func (r *Registry) EndLeakedSecrets(ctx context.Context, tenant, id string, expect uint64) (command.Result, error) {
	result, err := r.cfg.Propose(ctx, &command.EndLeakedSecrets{Tenant: tenant, ClientId: id, Expect: expect})
	switch {
	case err != nil:
		return result, fmt.Errorf("end the old secret of client %q: %w", id, err)
	case result.Reject == command.NotReady:
		return result, ErrNotRotated
	case result.Reject == command.Conflict:
		return result, fieldErrorf("client_secret", "the client belongs to another tenant, and only that one can end its secrets; you can revoke its tokens")
	}
	return result, result.Err()
}
