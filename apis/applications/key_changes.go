package applications

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tenants/authz"
)

// readyKey holds the record of an application's OAuth client that has been created at its key manager
// (authorization server). It also holds the application, the key manager and a connector for calling it.
type readyKey struct {
	app       *state.Application
	key       *state.ApplicationKey
	manager   *state.KeyManager
	connector keymanagers.Connector
	hasLeaked bool // its secret at another key manager must end
}

// connectorFor returns the key manager (authorization server) that hosts the OAuth client k, and a connector
// for calling it. The error is errNoManager if the key manager was deleted or replaced.
func (s *Service) connectorFor(v *state.View, k *state.ApplicationKey) (*state.KeyManager, keymanagers.Connector, error) {
	m, ok := s.cfg.Registry.Get(v, k.GetTenant(), k.GetKeyManager())
	if !ok || managerID(m) != k.GetKeyManagerId() {
		return nil, nil, errNoManager
	}
	connector, err := s.cfg.Registry.ConnectorFor(v, m)
	return m, connector, err
}

var errNoManager = &Refused{CodeConflict, "the key manager of this key no longer exists; have an administrator map its client again, or delete the key"}

// loadReadyKey loads the record of an application's OAuth client (an application key), with its key manager
// and connector. It fails if the client is not created yet. It does not check the
// developer's roles, which matter only for creating clients.
func (s *Service) loadReadyKey(v *state.View, dev *Developer, application, id string) (readyKey, error) {
	app, err := s.getForUpdate(v, dev, application)
	if err != nil {
		return readyKey{}, err
	}
	k, err := s.findKey(v, app, id)
	if err != nil {
		return readyKey{}, err
	}

	m, connector, err := s.connectorFor(v, k)
	if err != nil {
		return readyKey{}, err
	}
	if !k.HasClient() {
		return readyKey{}, &Refused{CodeInProgress, fmt.Sprintf("the key is %s at the step %q; repeat the request that created it, or clean it up", k.GetState(), k.GetStep())}
	}
	return readyKey{app: app, key: k, manager: m, connector: connector}, nil
}

// loadKeyToChange loads an application key whose OAuth client the developer wants to change. It fails if the
// developer lacks permission, or if the client is still being created or changed.
func (s *Service) loadKeyToChange(v *state.View, dev *Developer, application, id string) (readyKey, error) {
	r, err := s.loadReadyKey(v, dev, application, id)
	if err != nil {
		return r, err
	}
	if s.isLocked(r.key) {
		return r, ErrKeyBusy
	}
	return r, mayManage(dev, r.manager, r.key)
}

func (s *Service) unsupportedError(m *state.KeyManager, what string) error {
	vendor, _ := s.cfg.Registry.Vendor(m.GetType())
	return &Refused{CodeNotSupported, fmt.Sprintf("%s (key manager %q) can't %s", vendor.DisplayName, m.GetName(), what)}
}

// UpdateKey updates an application key (an OAuth client) at its key manager, and then in Keyraft. If the key manager refuses or
// does not answer, the error is a *KeyError, and the key keeps its settings.
func (s *Service) UpdateKey(ctx context.Context, v *state.View, dev *Developer, application, id string, in *KeyInput) (*Key, error) {
	r, err := s.loadKeyToChange(v, dev, application, id)
	if err != nil {
		return nil, err
	}
	if err := authz.CheckEffectsIn(ctx, r.key.GetTenant(), authz.Register|authz.RedirectURIs); err != nil {
		return nil, err // checked before the key manager is called
	}

	namesScopes := len(in.Scopes) > 0
	if r.key, in, err = s.checkUpdate(ctx, v, dev, r, *in); err != nil {
		return nil, err
	}
	given := listNamedScopes(r.key)
	if r.key.GetKeyManagerId() != 0 && len(in.checked) == 0 && len(given) > 0 {
		return nil, validation.Errorf("scopes", "without any, the key manager would keep the present ones; name at least one, or delete the key")
	}
	keepsScopes := r.key.GetKeyManagerId() != 0 && !namesScopes && len(subtract(in.checked, given)) == 0
	if keepsScopes && len(r.key.GetCheckedScopes()) == 0 { // nobody has checked those of a mapped client
		in.checked = nil
	}

	next := proto.CloneOf(r.key)
	if err := in.applyTo(next, in.Settings); err != nil {
		return nil, err
	}
	noteRemovedSettings(r.key, next)
	if !dev.Admin || !keepsScopes { // an administrator's other edits approve no scopes
		noteAuthor(ctx, dev, next)
	}

	losses, err := s.warnOfLostScopes(v, r, next)
	if err != nil {
		return nil, err
	}

	if r.key, err = s.lockKey(ctx, r.key); err != nil {
		return nil, err
	}
	updated, err := s.runStep(ctx, v, dev, r.manager, r.key, func(ctx context.Context) (*Key, error) {
		key, err := s.update(ctx, v, r, next)
		if err != nil {
			return nil, err
		}
		if key.Warnings = append(key.Warnings, losses...); key.GetPrepareError() != "" { // the update may have mended that
			key = s.prepareChangedKey(ctx, v, key)
		}
		return key, nil
	})
	if err != nil {
		return updated, err
	}
	if updated.GetGeneration() == r.key.GetGeneration() { // the work goes on, so that no new credentials are lost
		return nil, &KeyError{r.manager.GetName(), r.key, fmt.Errorf("%w: no answer yet; %s", keymanagers.ErrUnreachable, repeatAdvice)}
	}
	return updated, nil
}

// warnOfLostScopes returns a warning if r's key has had the scopes of its subscriptions, and next names others.
func (s *Service) warnOfLostScopes(v *state.View, r readyKey, next *state.ApplicationKey) ([]string, error) {
	if r.key.GetMapped() || state.NarrowsKey(r.key.GetCheckedScopes()) || !state.NarrowsKey(next.GetCheckedScopes()) {
		return nil, nil
	}
	n, err := s.findGiven(v, r.manager, r.key)
	lost := subtract(n.scopes, next.GetCheckedScopes())
	if err != nil || len(lost) == 0 {
		return nil, err
	}
	const warning = "the key now has only the scopes that it names, and loses these of its subscriptions, unless you name them too: "
	return []string{warning + strings.Join(lost, ", ")}, nil
}

const repeatAdvice = "the change may have reached it or not, so repeat it in a minute"

// update sends the settings of next to the key manager, and stores them if that agrees. r.key must be locked.
func (s *Service) update(ctx context.Context, v *state.View, r readyKey, next *state.ApplicationKey) (*Key, error) {
	ctx, cancel := context.WithTimeout(ctx, time.UnixMilli(r.key.GetUntil()).Sub(s.cfg.Now())-state.LateWriteMargin) // it may have been queued
	defer cancel()
	errScopes := s.createNamedScopes(ctx, v, r.manager, r.connector, next)
	ctx, remainingLock := s.watchWrites(ctx)
	defer s.unlockKey(ctx, r.key, remainingLock)

	send := func(ctx context.Context, present keymanagers.Client) (keymanagers.Client, error) {
		want := clientOf(r.app.GetName(), next, &keySecrets{})
		want.Secret = present.Secret
		want.Management = present.Management
		want.Checked = builtInClient(v, next)
		if err := s.keepPreparedScopes(v, r.manager, next, &want); err != nil {
			return keymanagers.Client{}, err
		}
		answer, err := r.connector.Update(ctx, want)
		answer.Scopes = subtract(answer.Scopes, next.GetPreparedScopes()) // a key that showed them as its own would name them next time
		return answer, explainUnmanaged(ctx, r.connector, want, explainRefusedScope(err, errScopes))
	}
	k, client, err := s.callClient(ctx, v, r.connector, r.app.GetName(), r.key, send)
	if isOutcomeUnknown(ctx, err) {
		err = fmt.Errorf("%w; %s", err, repeatAdvice)
	}
	if err != nil {
		return nil, &KeyError{r.manager.GetName(), k, err}
	}

	next.Sealed = k.GetSealed()
	next.SecretExpiresAt = k.GetSecretExpiresAt()
	next.Until = remainingLock()
	next.SecretReplacedAt = k.GetSecretReplacedAt()
	warnings := takeAnswer(next, client)
	stored, err := s.storeKey(ctx, next, k.GetGeneration())
	if err != nil {
		return nil, err
	}

	if secrets, err := s.open(v, stored); err == nil && secrets.isWaiting() {
		client.Secret = seal.Secret(secrets.New)
		warnings = append(warnings, newSecretWarning)
	}
	return &Key{stored, client.Secret, warnings}, nil
}

// isOutcomeUnknown reports whether err leaves open whether the key manager applied the request, as opposed to
// a definite rejection.
func isOutcomeUnknown(ctx context.Context, err error) bool {
	return err != nil && (ctx.Err() != nil ||
		errors.Is(err, keymanagers.ErrUnreachable) || errors.Is(err, keymanagers.ErrBusy) ||
		errors.Is(err, command.ErrUnavailable) || errors.Is(err, command.ErrOutcomeUnknown)) // from the built-in key manager
}
