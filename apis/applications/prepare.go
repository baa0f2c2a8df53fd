package applications

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tenants/authz"
)

// approvalWait is how long the answer to an approval waits for other servers. The work then continues in the background.
const approvalWait = 4 * time.Second

// PrepareKey gives a key's client what is Missing, as far as its key manager allows. The result's notices say what is left.
func (s *Service) PrepareKey(ctx context.Context, v *state.View, dev *Developer, application, id string) (*Key, error) {
	r, err := s.loadKeyToChange(v, dev, application, id)
	if err != nil {
		return nil, err
	}
	if r.key.GetKeyManagerId() == 0 {
		return nil, &Refused{CodeConflict, "only a key at another server needs to be prepared"}
	}
	if err := authz.CheckEffectsIn(ctx, dev.Tenant, authz.OwnApplications); err != nil {
		return nil, err
	}
	return s.runStep(ctx, v, dev, r.manager, r.key, func(ctx context.Context) (*Key, error) {
		k, err := s.prepare(ctx, r.key)
		return &Key{ApplicationKey: k}, err
	})
}

// PrepareSubscriber prepares the keys of the application that has a subscription, after that was approved. v must include the
// approval, which holds whatever happens here. The result has a warning for each key that still lacks something.
func (s *Service) PrepareSubscriber(ctx context.Context, v *state.View, sub *state.Subscription) []string {
	return s.prepareSubscriber(ctx, v, sub, approvalWait)
}

func (s *Service) prepareSubscriber(ctx context.Context, v *state.View, sub *state.Subscription, wait time.Duration) []string {
	sharedBy, application := subscription.ApplicationIn(sub.GetHolder())
	// Another tenant's clients are not ours to change.
	if sharedBy != "" || application == "" || sub.IsBlock() || s.cfg.IsDryRun {
		return nil
	}

	keys, err := v.ApplicationKeys(sub.GetTenant(), application)
	if err != nil {
		return []string{"the application's keys could not be read; each shows what it lacks"}
	}

	warnings := make([]string, len(keys))
	var all sync.WaitGroup
	for i, k := range keys {
		n, err := s.findNeeds(v, s.keyManagerOf(v, k), k)
		if err != nil || !k.HasClient() {
			continue
		}
		all.Go(func() {
			if n.missingIn(k).canBePrepared() {
				k = s.prepareWithin(ctx, k, wait)
			}
			if reason := n.missingIn(k).Reason; reason != "" {
				warnings[i] = fmt.Sprintf("the %s key of the application %s at %s is not ready: %s",
					strings.ToLower(k.GetKeyType()), application, k.GetKeyManager(), reason)
			}
		})
	}
	all.Wait()
	return subtract(warnings, []string{""})
}

// prepareWithin prepares k in the background, and returns the new record, or k if that takes longer than wait.
func (s *Service) prepareWithin(ctx context.Context, k *state.ApplicationKey, wait time.Duration) *state.ApplicationKey {
	done := make(chan *state.ApplicationKey, 1)
	work := func(ctx context.Context) {
		var prepared *state.ApplicationKey
		err := s.AwaitTurn(ctx, func() (err error) {
			prepared, err = s.prepare(ctx, k)
			return err
		})
		s.logUnprepared(k, err)
		done <- prepared
	}
	if ended, _ := s.runInBackground(ctx, k.GetTenant(), wait, workTimeout, work); ended { // otherwise the key shows what it lacks
		return <-done
	}
	return k
}

func (s *Service) logUnprepared(k *state.ApplicationKey, err error) {
	if err != nil {
		s.cfg.Log.Warn("a key could not be prepared for its subscriptions", "key", k.FullID(), "error", err)
	}
}

// PrepareAPI creates the scopes of an API at the key managers for which it was just confirmed, and prepares its subscribers' keys
// until ctx ends. v must include the confirmation. The result has a warning for each failure.
func (s *Service) PrepareAPI(ctx context.Context, v *state.View, api *state.API, managers []*state.KeyManager) (warnings []string) {
	warn := func(m *state.KeyManager, err error) {
		warnings = append(warnings, truncateError((&KeyError{KeyManager: m.GetName(), Err: err}).Error()))
	}
	for _, m := range managers {
		connector, err := s.cfg.Registry.ConnectorFor(v, m)
		if err != nil {
			warn(m, err)
			continue
		}
		if _, err := createScopes(ctx, v, api.GetTenant(), connector, api.SubscribableScopes(), true); err != nil {
			warn(m, err)
		}
	}

	all := func(*state.Subscription) bool { return true }
	subscriptions, _, err := v.FindSubscriptions(api.GetTenant(), api.GetName(), "", state.Query{Limit: math.MaxInt}, all)
	const maxWarnings = 20
	for _, sub := range subscriptions {
		if ctx.Err() != nil || len(warnings) >= maxWarnings {
			return append(warnings, "the keys of some subscribers are not prepared yet; confirm the API to go on")
		}
		warnings = append(warnings, s.prepareSubscriber(ctx, v, sub, requestTimeout)...)
	}
	if err != nil {
		warnings = append(warnings, "the subscriptions could not be read; confirm the API to go on")
	}
	return warnings
}

// prepareChangedKey prepares a key that was just registered or updated. A failure is no error, because the key shows it.
func (s *Service) prepareChangedKey(ctx context.Context, v *state.View, key *Key) *Key {
	if key.GetKeyManagerId() == 0 {
		return key
	}
	k, err := s.prepare(ctx, key.ApplicationKey)
	s.logUnprepared(k, err)
	out := &Key{k, key.Secret, key.Warnings}
	if secrets, err := s.open(v, k); err == nil && secrets.isWaiting() { // the server has replaced it after all
		out.Secret = seal.Secret(secrets.New)
	}
	return out
}

// prepare gives the client of a key what it lacks in the latest state, and stores the outcome. It returns the latest record that
// it knows, also with an error. A failure at the key manager is stored, and is no error.
func (s *Service) prepare(ctx context.Context, key *state.ApplicationKey) (*state.ApplicationKey, error) {
	if s.cfg.IsDryRun {
		return key, nil
	}

	ctx = authz.AsServer(ctx) // the subscription is the authority, and its approver has no rights to the application
	v, err := s.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return key, err
	}
	r := readyKey{}
	if r.key, err = v.ApplicationKey(key.GetTenant(), key.GetApplication(), key.GetId()); err != nil {
		return key, err
	}
	if r.key == nil {
		return key, command.NotFound
	}
	if r.manager, r.connector, err = s.connectorFor(v, r.key); err != nil {
		return r.key, err
	}

	n, err := s.findNeeds(v, r.manager, r.key)
	missing := n.missingIn(r.key)
	if err != nil || !missing.canBePrepared() || !r.key.HasClient() {
		return r.key, err
	}

	locked, err := s.lockKey(ctx, r.key)
	if err != nil {
		return r.key, err
	}
	r.key = locked

	calls, cancel := context.WithTimeout(ctx, requestTimeout) // leaves time to store the outcome
	defer cancel()
	calls, remainingLock := s.watchWrites(calls)
	k, got, failure := s.addMissing(calls, v, r, missing)

	next := proto.CloneOf(k)
	next.PreparedScopes = intersect(n.scopes, slices.Concat(k.GetPreparedScopes(), got.scopes))
	next.PreparedAudiences = intersect(n.audiences, slices.Concat(k.GetPreparedAudiences(), got.audiences))
	next.PrepareError = ""
	next.Until = remainingLock()
	if failure != nil {
		next.PrepareError = truncateError(failure.Error())
	}

	stored, err := s.storeKey(ctx, next, k.GetGeneration())
	if err != nil {
		s.unlockKey(ctx, locked, remainingLock)
		return k, err
	}
	return stored, nil
}

// granted holds scopes and audiences that a client is known to have.
type granted struct{ scopes, audiences []string }

// addMissing makes the calls for prepare. It returns the record as callClient does, and what the client has now, also with an error.
func (s *Service) addMissing(
	ctx context.Context, v *state.View, r readyKey, missing Missing,
) (k *state.ApplicationKey, got granted, err error) {
	if k = r.key; r.manager.GetDisabled() {
		return k, got, errors.New("the key manager is disabled; prepare the key when it is enabled again")
	}

	scopes, errScopes := createScopes(ctx, v, k.GetTenant(), r.connector, missing.Scopes, false)
	if isOutcomeUnknown(ctx, errScopes) {
		return k, got, errScopes
	}

	if preparer, ok := r.connector.(keymanagers.Preparer); ok {
		if err := preparer.PrepareClient(ctx, clientOf("", k, &keySecrets{}), scopes, missing.Audiences); err != nil {
			return k, got, err
		}
		return k, granted{scopes, missing.Audiences}, errScopes
	}

	vendor, _ := s.cfg.Registry.Vendor(r.manager.GetType())
	if vendor.UpdatesScopes(r.manager) && len(scopes) > 0 {
		add := func(ctx context.Context, c keymanagers.Client) (keymanagers.Client, error) {
			return keymanagers.AddScopes(ctx, r.connector, c, scopes)
		}
		var answer keymanagers.Client
		if r.key, answer, err = s.callClient(ctx, v, r.connector, "", k, add); err != nil {
			return r.key, got, err
		}
		got.scopes = intersect(scopes, answer.Scopes)
	}

	rest := granted{subtract(scopes, got.scopes), missing.Audiences}
	if len(rest.scopes)+len(rest.audiences) == 0 {
		return r.key, got, errScopes
	}

	seen, err := s.inspectToken(ctx, v, r, scopes, rest.audiences)
	if errors.Is(err, keymanagers.ErrRefused) && len(rest.scopes) > 0 && len(rest.audiences) > 0 {
		seen, _ = s.inspectToken(ctx, v, r, got.scopes, rest.audiences) // a refused scope must not hide the audiences
	}
	got.scopes = slices.Concat(got.scopes, seen.scopes)
	got.audiences = seen.audiences

	advice := "these cannot be added to a client at this key manager; have its administrator do that, and prepare the key again"
	if vendor.MayUpdateScopes(r.manager) && len(subtract(scopes, got.scopes)) > 0 {
		advice = "no scopes are added at this key manager; name them in the key, or ask an administrator whether its check proposes " +
			keymanagers.AddScopesField + ", and then prepare the key again"
	}
	if err != nil {
		return r.key, got, errors.Join(errScopes, fmt.Errorf("%s (%w)", advice, err))
	}
	return r.key, got, errors.Join(errScopes, errors.New(advice)) // shown only while something is missing
}

// inspectToken gets a token for r's client, and returns which of the scopes and audiences it has. That is how Keyraft learns of
// what a server gives by itself, or what its administrator has added.
func (s *Service) inspectToken(ctx context.Context, v *state.View, r readyKey, scopes, audiences []string) (seen granted, err error) {
	secrets, err := s.open(v, r.key)
	if err != nil {
		return seen, err
	}
	issuer, ok := r.connector.(keymanagers.TokenIssuer)
	getsTokens := ok && secrets.Secret != "" && !isOnlyForUsers(r.key.GetGrantTypes())
	if !getsTokens || !r.manager.GetTokenGeneration() {
		return seen, errors.New("it cannot get a test token for this key, so the client may have them already")
	}
	token, err := issuer.Token(ctx, clientOf("", r.key, secrets), sortedSet(scopes, r.key.GetCheckedScopes()))
	if err != nil {
		return seen, err
	}
	var claims *verify.Claims
	if jwt, errJWT := verify.ParseAnyAlgorithm(token.AccessToken.Reveal()); errJWT == nil && !r.manager.GetIntrospect() {
		claims = new(s.cfg.Registry.ReadTargets(r.manager, &jwt.Claims))
	} else {
		claims, _, err = s.cfg.Registry.IntrospectToken(ctx, v, r.manager, token.AccessToken.Reveal())
	}
	if claims != nil { // as a gateway reads it
		seen.scopes = intersect(scopes, strings.Fields(claims.Scope))
		seen.audiences = slices.DeleteFunc(slices.Clone(audiences), func(a string) bool { return !oauth.HasAudience(claims.Audience, a) })
	}
	return seen, err
}

// keepPreparedScopes adds to the update want the scopes that Keyraft has given the client of the key next, and that it still needs.
// Otherwise the update would remove them. It notes in next which those are.
func (s *Service) keepPreparedScopes(v *state.View, m *state.KeyManager, next *state.ApplicationKey, want *keymanagers.Client) error {
	n, err := s.findNeeds(v, m, next)
	next.PreparedScopes = intersect(next.GetPreparedScopes(), n.scopes)
	if vendor, _ := s.cfg.Registry.Vendor(m.GetType()); slices.Contains(vendor.AbilitiesAt(m), "add_scopes") {
		want.Scopes = slices.Concat(want.Scopes, subtract(next.GetPreparedScopes(), want.Scopes))
	}
	return err
}
