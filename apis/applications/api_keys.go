package applications

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// APIKeys manages the API keys of applications (ADR 36). It is safe for concurrent use. Its methods return the
// same kinds of error as those of Applications.
type APIKeys struct {
	Applications *Service
	// EachSecret calls fn with each version of a secret cluster key, until fn returns false.
	EachSecret func(v *state.View, fn func(*seal.Key) bool) error
}

// NewAPIKey is an API key that was just created. Its text is not stored anywhere.
type NewAPIKey struct {
	*state.APIKey
	Text   seal.Secret
	Result command.Result // its Seq is the event that announces the key to gateways
}

// Create creates an API key for an application.
func (s *APIKeys) Create(ctx context.Context, v *state.View, dev *Developer, application string, in *APIKeyInput) (*NewAPIKey, error) {
	k, err := s.buildRecord(v, dev, application, in)
	if err != nil {
		return nil, err
	}
	return s.store(ctx, v, k)
}

// Import stores a key that another gateway has issued, given its SHA-256 in hex. Only an administrator may, since the key can be weak,
// or known to others. The result has no Text.
func (s *APIKeys) Import(ctx context.Context, v *state.View, dev *Developer, application, sum string, in *APIKeyInput) (*NewAPIKey, error) {
	k, err := s.buildRecord(v, dev, application, in)
	digest, notHex := hex.DecodeString(sum)
	switch {
	case err != nil:
		return nil, err
	case !dev.Admin:
		return nil, &Refused{CodeForbidden, "only an administrator can import an API key; create a new one"}
	case notHex != nil || len(digest) != sha256.Size:
		return nil, validation.Errorf("key_sha256", "the SHA-256 of the key, as 64 hexadecimal digits")
	}

	hash := match.HashImportedKey(dev.Tenant, [sha256.Size]byte(digest))
	k.Id = hash.ID()
	k.Hash, _ = hex.DecodeString(string(hash)) // it has just been encoded

	result, err := s.Applications.cfg.Propose(ctx, &command.PutAPIKey{Key: k})
	if err != nil {
		return nil, err
	}
	if err := explainRejection(result); err != nil {
		return nil, err
	}

	v, err = s.Applications.cfg.View(ctx, state.Stale) // includes the write
	if err != nil {
		return nil, err
	}
	stored, err := v.APIKey(k.GetTenant(), k.GetId())
	if err != nil {
		return nil, err
	}
	if stored == nil {
		return nil, &Refused{CodeConflict, "the API key has been revoked in the meantime"}
	}
	return &NewAPIKey{APIKey: stored, Result: result}, nil
}

// Regenerate revokes an API key and creates another with the same settings, in one change. The lifetime of the
// new key starts now. The settings are not checked again, so that a leaked key can be replaced while one of its APIs refuses it.
func (s *APIKeys) Regenerate(ctx context.Context, v *state.View, dev *Developer, application, id string) (*NewAPIKey, error) {
	old, err := s.Get(v, dev, application, id)
	if errors.Is(err, command.NotFound) && command.HasKey(ctx) { // the first try has revoked the old key
		if _, err := s.Applications.getForUpdate(v, dev, application); err != nil {
			return nil, err
		}
		if key, err := s.findRetried(ctx, v, dev.Tenant, application); key != nil || err != nil {
			return key, err
		}
	}
	if err != nil {
		return nil, err
	}
	if _, err := s.FindApplicant(v, dev, application); err != nil {
		return nil, err
	}
	k := &state.APIKey{
		Tenant: dev.Tenant, Application: application, Name: old.GetName(), Apis: old.GetApis(), AllScopes: old.GetAllScopes(),
		Networks: old.GetNetworks(), Sandbox: old.GetSandbox(), Approved: old.GetApproved(), Lifetime: old.GetLifetime(), Replaces: id,
		AtSubscriptions: old.GetAtSubscriptions(),
		Successors:      old.GetSuccessors(), // those behind a deleted version could not be found again
	}
	if !k.GetAllScopes() {
		k.Scopes = old.GetScopes()
	}
	return s.store(ctx, v, k)
}

// store gives k a new key and commits it.
func (s *APIKeys) store(ctx context.Context, v *state.View, k *state.APIKey) (*NewAPIKey, error) {
	text := match.FormatAPIKey(seal.GenerateKey())
	if idem, ok := command.KeyFrom(ctx); ok {
		// The salt is new each time. Otherwise, reusing an Idempotency-Key could bring a revoked key back.
		salt := seal.GenerateKey()
		k.Salt = salt[:16]
		err := s.EachSecret(v, func(secret *seal.Key) bool {
			text = deriveAPIKey(secret, idem.Key, k.GetSalt())
			return false
		})
		if err != nil {
			return nil, err
		}
	}

	sum := sha256.Sum256([]byte(text))
	k.Hash = sum[:]
	k.Id = gatewayform.APIKeyHash(k).ID()

	result, err := s.Applications.cfg.Propose(ctx, &command.PutAPIKey{Key: k})
	if err != nil {
		return nil, err
	}
	if err := explainRejection(result); err != nil {
		return nil, err
	}

	v, err = s.Applications.cfg.View(ctx, state.Stale) // includes the write
	if err != nil {
		return nil, err
	}
	stored, err := v.APIKey(k.GetTenant(), k.GetId())
	if stored != nil || err != nil {
		return &NewAPIKey{APIKey: stored, Text: seal.Secret(text), Result: result}, err
	}

	// The result is that of an earlier try, or the key has already ended.
	if key, err := s.findRetried(ctx, v, k.GetTenant(), k.GetApplication()); key != nil || err != nil {
		return key, err
	}
	return nil, &Refused{CodeConflict, "the API key of this request has been revoked; create another one, with a new Idempotency-Key"}
}

func explainRejection(r command.Result) error {
	switch r.Reject {
	case command.NotReady:
		return &Refused{CodeLimit, fmt.Sprintf("an application has at most %d API keys, and a tenant at most %d; revoke keys that are unused or have expired",
			state.MaxAPIKeysOfApplication, state.MaxAPIKeysOfTenant)}
	case command.Exists:
		return &Refused{CodeExists, "the tenant has this API key already; revoke it first to give it to another application"}
	case command.Disabled:
		return &Refused{CodeConflict, "the application is suspended, because it or its owner is disabled; ask an administrator"}
	}
	return r.Err()
}

// deriveAPIKey returns the key for a request with an Idempotency-Key, so that a retry can get the same key.
func deriveAPIKey(secret *seal.Key, request command.Key, salt []byte) string {
	mac := hmac.New(sha256.New, secret[:])
	mac.Write([]byte("keyraft api key\x00"))
	mac.Write(request[:])
	mac.Write(salt)
	return match.FormatAPIKey([32]byte(mac.Sum(nil)))
}

// findRetried returns the application's key that an earlier request with the same Idempotency-Key has created,
// or nil.
func (s *APIKeys) findRetried(ctx context.Context, v *state.View, tenant, application string) (key *NewAPIKey, err error) {
	idem, ok := command.KeyFrom(ctx)
	if !ok {
		return nil, nil
	}
	keys, err := v.APIKeysOf(tenant, application)
	if err != nil {
		return nil, err
	}
	err = s.EachSecret(v, func(secret *seal.Key) bool {
		for _, k := range keys {
			text := deriveAPIKey(secret, idem.Key, k.GetSalt())
			if sum := sha256.Sum256([]byte(text)); hmac.Equal(sum[:], k.GetHash()) {
				key = &NewAPIKey{APIKey: k, Text: seal.Secret(text), Result: command.Result{Epoch: v.Epoch(), Seq: k.GetSeq(), Head: k.GetSeq()}}
			}
		}
		return key == nil
	})
	return key, err
}

// List returns the API keys of an application, ordered by ID.
func (s *APIKeys) List(v *state.View, dev *Developer, application string) ([]*state.APIKey, error) {
	if _, err := s.Applications.getForUpdate(v, dev, application); err != nil {
		return nil, err
	}
	return v.APIKeysOf(dev.Tenant, application)
}

// Get returns one API key of an application. The error is command.NotFound if there is none.
func (s *APIKeys) Get(v *state.View, dev *Developer, application, id string) (*state.APIKey, error) {
	keys, err := s.List(v, dev, application)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(keys, func(k *state.APIKey) bool { return k.GetId() == id }); i >= 0 {
		return keys[i], nil
	}
	return nil, command.NotFound
}

// Revoke revokes an API key of an application. The result names the revocation's event. If the request has an
// Idempotency-Key and the key is already revoked, the result names the earlier revocation.
func (s *APIKeys) Revoke(ctx context.Context, v *state.View, dev *Developer, application, id string) (command.Result, error) {
	if _, err := s.Applications.getForUpdate(v, dev, application); err != nil {
		return command.Result{}, err
	}
	if _, err := s.Get(v, dev, application, id); err != nil {
		if earlier := v.Revocation(dev.Tenant, "", verify.KindAPIKey, id, 0); earlier.Seq != 0 && command.HasKey(ctx) {
			return command.Result{Epoch: v.Epoch(), Seq: earlier.Seq, Head: v.Head()}, nil
		}
		return command.Result{}, err
	}
	now := max(s.Applications.cfg.Now().UnixMilli(), v.Clock()) / 1000
	revoke := &command.Revoke{Tenant: dev.Tenant, TargetKind: verify.KindAPIKey, Target: id, ExpiresAt: now + state.APIKeyRetention}
	result, err := s.Applications.cfg.Propose(ctx, revoke)
	if err != nil {
		return command.Result{}, err
	}
	return result, result.Err()
}

// Limits of one round of RunReviews.
const (
	reviewedTenants = 1024
	reviewedKeys    = 128 // all other writes wait for one batch
)

// RunReviews finishes the reviews of API keys that the state machine has begun. A review suspends, narrows or
// revokes the keys that a change of rules affects. The leader calls RunReviews periodically.
func (s *APIKeys) RunReviews(ctx context.Context) error {
	for proposed := true; proposed; {
		v, err := s.Applications.cfg.View(ctx, state.Stale)
		if err != nil {
			return err
		}
		tenants, err := v.APIKeyReviews(reviewedTenants)
		if err != nil {
			return err
		}
		proposed = false
		for _, tenant := range tenants {
			if t := v.Tenant(tenant); t == nil || t.GetDeletion() != nil {
				continue // the review is erased with the tenant
			}
			result, err := s.Applications.cfg.Propose(ctx, &command.ReviewAPIKeys{Tenant: tenant, Limit: reviewedKeys})
			if err != nil {
				return fmt.Errorf("review the API keys of tenant %q: %w", tenant, err)
			}
			proposed = proposed || result.Reject == command.Accepted
		}
	}
	return nil
}

// APIKeyInfo is the JSON form of an API key in the management APIs. It does not contain the key or its hash.
// Times are Unix seconds.
type APIKeyInfo struct {
	ID          string   `json:"id"`
	Name        string   `json:"name,omitempty"`
	Application string   `json:"application"`
	APIs        []string `json:"apis"` // empty: all that admit the application
	Successors  []string `json:"successors,omitempty"`
	KeyType     string   `json:"key_type"`
	State       string   `json:"state"`                  // active, suspended or expired
	SuspendedBy string   `json:"suspended_by,omitempty"` // see findSuspension
	Scopes      []string `json:"scopes"`
	AllScopes   bool     `json:"all_scopes,omitempty"` // they follow the subscriptions
	Withheld    []string `json:"withheld_scopes,omitempty"`
	Networks    []string `json:"networks"`
	CreatedAt   int64    `json:"created_at"`
	ExpiresAt   int64    `json:"expires_at,omitempty"`
	LastUsedAt  int64    `json:"last_used_at,omitempty"` // DescribeAPIKey leaves it to the caller

	AtSubscriptions bool `json:"at_subscriptions,omitempty"`
}

// DescribeAPIKey returns the JSON form of k at the given time.
func DescribeAPIKey(v *state.View, k *state.APIKey, now time.Time) APIKeyInfo {
	info := APIKeyInfo{
		ID: k.GetId(), Name: k.GetName(), Application: k.GetApplication(), APIs: append([]string{}, k.GetApis()...), State: "active",
		KeyType: subscription.KeyType(k.GetSandbox()), AllScopes: k.GetAllScopes(), Successors: k.GetSuccessors(),
		Scopes: append([]string{}, k.GrantedScopes()...), Withheld: k.GetWithheld(), Networks: append([]string{}, k.GetNetworks()...),
		CreatedAt: k.GetCreatedAt() / 1000, ExpiresAt: k.GetExpiresAt(), AtSubscriptions: k.GetAtSubscriptions(),
	}
	if k.GetExpiresAt() != 0 && now.Unix() >= k.GetExpiresAt() {
		info.State = "expired"
	} else if info.SuspendedBy = findSuspension(v, k); info.SuspendedBy != "" {
		info.State = "suspended"
	}
	return info
}

// findSuspension returns what keeps a key from working anywhere: "application" if that is disabled, "owner" if nobody answers for it,
// "tenant" if that allows no API keys, or "apis" if all APIs that it was made for refuse it. Otherwise it returns "".
func findSuspension(v *state.View, k *state.APIKey) string {
	if k.GetSuspended() {
		switch app, _ := v.Application(k.GetTenant(), k.GetApplication()); {
		case app.GetDisabled():
			return "application"
		case app.GetSuspended():
			return "owner"
		}
		return "tenant"
	}
	admitsKey := func(name string) bool {
		api, err := v.API(k.GetTenant(), name)
		return api != nil && err == nil && v.AdmitsAPIKey(api, k)
	}
	if !k.IsForAll() && !slices.ContainsFunc(k.OnlyAPIs(), admitsKey) {
		return "apis"
	}
	return ""
}
