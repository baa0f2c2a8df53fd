package clients

import (
	"context"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
)

// InitialToken is a new initial access token and its stored record.
type InitialToken struct {
	Token  string
	Record *state.InitialAccessToken
}

// NewInitialToken creates an initial access token that expires after ttl. uses limits the number of
// registrations; 0 means unlimited. The token cannot be read again later.
func (r *Registry) NewInitialToken(ctx context.Context, v *state.View, tenant string, ttl time.Duration, uses int) (*InitialToken, error) {
	switch {
	case ttl < time.Second || ttl > MaxInitialLife:
		return nil, fieldErrorf("ttl", "1s to %s", MaxInitialLife)
	case uses < 0 || uses > MaxInitialUses:
		return nil, fieldErrorf("uses", "1 to %d; 0 for any number", MaxInitialUses)
	}

	m, err := r.newGenerator(ctx, v)
	if err != nil {
		return nil, err
	}
	name, secret := m.bytes("initial access token id"), m.bytes("initial access token")
	id := seal.EncodeRandom(name[:12])
	token := initialPrefix + id + "." + base64.RawURLEncoding.EncodeToString(secret[:])
	hash := seal.Hash(m.hash, []byte(token))

	err = r.cfg.Propose.Commit(ctx, &command.PutInitialAccessToken{Token: &state.InitialAccessToken{
		Tenant: tenant, Id: id, Hash: hash[:], HashKey: m.version, ExpiresAt: r.cfg.Now().Add(ttl).Unix(),
		UsesLeft: uint32(uses), Unlimited: uses == 0,
	}})
	if err != nil {
		return nil, fmt.Errorf("store an initial access token: %w", err)
	}

	fresh, err := r.cfg.View(ctx, state.Stale)
	if err != nil {
		return nil, fmt.Errorf("read an initial access token back: %w", err)
	}
	row := fresh.InitialAccessToken(tenant, id)
	if row == nil || subtle.ConstantTimeCompare(row.GetHash(), hash[:]) != 1 { // a late retry
		return nil, fmt.Errorf("the token created with this Idempotency-Key is used up or deleted; create one with a new key: %w", command.Stale)
	}
	return &InitialToken{token, row}, nil
}

// DeleteInitialToken revokes an initial access token.
func (r *Registry) DeleteInitialToken(ctx context.Context, tenant, id string) error {
	if err := r.cfg.Propose.Commit(ctx, &command.DeleteInitialAccessToken{Tenant: tenant, Id: id}); err != nil {
		return fmt.Errorf("delete initial access token %.64q: %w", id, err)
	}
	return nil
}

// IsInitialToken reports whether text has the prefix of an initial access token.
func IsInitialToken(text string) bool { return strings.HasPrefix(text, initialPrefix) }

// initialToken verifies a presented initial access token and returns its record.
func (r *Registry) initialToken(v *state.View, tenant, token string) (*state.InitialAccessToken, error) {
	id, _, found := strings.Cut(strings.TrimPrefix(token, initialPrefix), ".")
	row := v.InitialAccessToken(tenant, id)
	if !found || len(token) > maxSecret || !strings.HasPrefix(token, initialPrefix) || row == nil {
		return nil, errToken.Because("the initial access token is not stored; it is deleted once it is used up or has expired")
	}

	key, err := r.cfg.Keys.Version(v, row.GetHashKey())
	if err != nil {
		return nil, err
	}
	hash := seal.Hash(key, []byte(token))
	t := v.Tenant(tenant)
	expired := row.GetExpiresAt() <= max(r.cfg.Now().Unix(), v.Clock()/1000)
	switch {
	case subtle.ConstantTimeCompare(hash[:], row.GetHash()) != 1:
		return nil, errToken.Because("wrong initial access token")
	case expired:
		return nil, errToken.Because("the initial access token has expired")
	case t.GetDisabled():
		return nil, errToken.Because("the tenant is suspended")
	}
	return row, nil
}
