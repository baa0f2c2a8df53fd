package applications

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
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

// RegenerateSecret replaces the secret of one of an application's OAuth clients. id is the ID of the
// application's record of that client (state.ApplicationKey). The result contains the new secret. If the key
// manager has made one that nobody has seen yet, it is that one.
func (s *Service) RegenerateSecret(ctx context.Context, v *state.View, dev *Developer, application, id string) (*Key, error) {
	return s.replaceSecret(ctx, v, dev, application, id, false)
}

// ReplaceLeakedSecret is RegenerateSecret for a secret that must stop working. hasEnded reports whether it is known to have.
func (s *Service) ReplaceLeakedSecret(
	ctx context.Context, v *state.View, dev *Developer, application, id string,
) (key *Key, hasEnded bool, err error) {
	if key, err = s.replaceSecret(ctx, v, dev, application, id, true); err != nil || key.Secret == "" {
		return key, false, err
	}
	secrets, errOpen := s.open(v, key.ApplicationKey)
	return key, key.GetKeyManagerId() == 0 || errOpen == nil && secrets.EndedOld, nil
}

func (s *Service) replaceSecret(ctx context.Context, v *state.View, dev *Developer, application, id string, hasLeaked bool) (*Key, error) {
	r, err := s.loadKeyToChange(v, dev, application, id)
	if err != nil {
		return nil, err
	}
	r.hasLeaked = hasLeaked && r.key.GetKeyManagerId() != 0 // the built-in key manager keeps no old secret
	key, err := s.issueSecret(ctx, v, dev, r, func(ctx context.Context, c keymanagers.Client) (keymanagers.Client, error) {
		return keymanagers.RenewSecret(ctx, r.connector, c)
	})
	if errors.Is(err, keymanagers.ErrNoRotation) {
		return nil, s.unsupportedError(r.manager, "give a client a new secret")
	}
	return key, err
}

// maxSecretLifetime is the maximum lifetime of a secret that expires.
const maxSecretLifetime = 10 * 365 * 24 * time.Hour

// AddSecret adds a client secret to an application key, so that the secret can be rotated without downtime.
// life is the new secret's lifetime; 0 means that it never expires. keep is as in clients.SecretChange.
func (s *Service) AddSecret(
	ctx context.Context, v *state.View, dev *Developer, application, id string, life time.Duration, keep *time.Duration,
) (*Key, error) {
	if life < 0 || life > maxSecretLifetime {
		return nil, validation.Errorf("expires_in", "seconds, at most ten years; 0: it doesn't expire")
	}
	r, err := s.loadKeyToChange(v, dev, application, id)
	if err != nil {
		return nil, err
	}
	keeper, ok := r.connector.(keymanagers.SecretKeeper)
	if !ok {
		return nil, s.unsupportedError(r.manager, "store several secrets for a client")
	}
	return s.issueSecret(ctx, v, dev, r, func(ctx context.Context, c keymanagers.Client) (keymanagers.Client, error) {
		if life > 0 {
			c.ExpiresAt = s.cfg.Now().Add(life)
		}
		return keeper.AddSecret(ctx, c, keep)
	})
}

func (s *Service) issueSecret(
	ctx context.Context, v *state.View, dev *Developer, r readyKey,
	generate func(context.Context, keymanagers.Client) (keymanagers.Client, error),
) (*Key, error) {
	if err := s.mayObtainCredentials(ctx, v, dev, r); err != nil {
		return nil, err
	}
	if err := authz.CheckEffectsIn(ctx, r.key.GetTenant(), authz.Secrets); err != nil {
		return nil, err // checked before the key manager is called
	}

	var by, body string
	if idem, ok := command.KeyFrom(ctx); ok {
		by, body = hex.EncodeToString(idem.Key[:]), hex.EncodeToString(idem.Body[:])
	}

	return s.runStep(ctx, v, dev, r.manager, r.key, func(ctx context.Context) (*Key, error) {
		secrets, err := s.open(v, r.key)
		if err != nil {
			return nil, err
		}
		retry := by != "" && secrets.By == by
		if retry && secrets.Body != body {
			return nil, command.KeyReused
		}
		if retry && secrets.New != "" { // the secret already exists
			return &Key{ApplicationKey: r.key, Secret: seal.Secret(secrets.New)}, nil
		}

		if r.key, err = s.lockKey(ctx, r.key); err != nil {
			return nil, err
		}
		ctx, remainingLock := s.watchWrites(ctx)
		defer s.unlockKey(ctx, r.key, remainingLock)

		next := proto.CloneOf(r.key)
		client := keymanagers.Client{Secret: seal.Secret(secrets.New)}
		var endedOld bool
		if !secrets.isWaiting() || r.hasLeaked {
			if client = clientOf(r.app.GetName(), r.key, secrets); r.hasLeaked {
				client, endedOld, err = keymanagers.ReplaceLeakedSecret(ctx, r.connector, client)
			} else {
				client, err = generate(ctx, client)
			}
			if err != nil {
				k := s.storeCredentials(ctx, v, r.key, secrets, keymanagers.Client{Management: client.Management})
				return nil, &KeyError{r.manager.GetName(), k, err}
			}
			next.SecretExpiresAt = expiryOf(client)
			next.SecretReplacedAt = s.cfg.Now().UnixMilli()
		}

		sent := *secrets
		if r.key.GetKeyManagerId() != 0 {
			secrets.noteReplaced()
		}
		if endedOld {
			first := clientOf("", r.key, secrets)
			first.Secret = seal.Secret(*secrets.First)
			endedOld = keymanagers.IsRefused(ctx, r.connector, first)
		}

		if secrets.copyFrom(r.connector, &client); !mayKeepSecret(r.key) {
			secrets.Secret = ""
		}
		if r.key.GetKeyManagerId() != 0 {
			secrets.New = client.Secret.Reveal()
			secrets.Shown = false
			secrets.Unasked = false
			secrets.By = by
			secrets.Body = body
			secrets.EndedOld = endedOld
		}

		if err := s.sealSecrets(v, next, secrets); err != nil {
			return nil, err
		}
		next.Until = remainingLock()
		stored, err := s.storeKey(ctx, next, r.key.GetGeneration())
		if err != nil {
			s.storeCredentials(ctx, v, r.key, &sent, keymanagers.Client{Management: client.Management})
			return nil, err
		}
		return &Key{ApplicationKey: stored, Secret: client.Secret}, nil
	})
}

// ListSecrets lists the client secrets of an application's OAuth client, without their values. The client's
// key manager must support multiple secrets.
func (s *Service) ListSecrets(
	ctx context.Context, v *state.View, dev *Developer, application, id string,
) ([]keymanagers.SecretInfo, error) {
	r, err := s.secretKeeperFor(v, dev, application, id)
	if err != nil {
		return nil, err
	}
	all, err := r.keeper.ListSecrets(ctx, r.client)
	if err != nil {
		return nil, &KeyError{r.manager.GetName(), nil, err}
	}
	return all, nil
}

// DropSecret revokes one client secret of an application's OAuth client. id is the ID of the application key
// that represents the client. secret is the secret's ID, not its value. The previous secret may stay valid for keep.
func (s *Service) DropSecret(ctx context.Context, v *state.View, dev *Developer, application, id, secret string, keep time.Duration) error {
	r, err := s.secretKeeperFor(v, dev, application, id)
	if err != nil {
		return err
	}
	if err := mayManage(dev, r.manager, r.key); err != nil {
		return err
	}
	if err := authz.CheckEffectsIn(ctx, dev.Tenant, authz.Secrets); err != nil {
		return err
	}
	locked, err := s.lockKey(ctx, r.key)
	if err != nil {
		return err
	}
	ctx, remainingLock := s.watchWrites(ctx)
	defer s.unlockKey(ctx, locked, remainingLock)
	if err := r.keeper.DropSecret(ctx, r.client, secret, keep); err != nil {
		return &KeyError{r.manager.GetName(), nil, err}
	}
	return nil
}

// EndLeakedSecrets ends the previous secret of a key, and revokes the tokens of all its secrets but the current one.
func (s *Service) EndLeakedSecrets(ctx context.Context, v *state.View, dev *Developer, application, id string) (command.Result, error) {
	r, err := s.secretKeeperFor(v, dev, application, id)
	if err != nil {
		return command.Result{}, err
	}
	if err := mayManage(dev, r.manager, r.key); err != nil {
		return command.Result{}, err
	}
	if err := authz.CheckEffectsIn(ctx, dev.Tenant, authz.Secrets); err != nil {
		return command.Result{}, err
	}

	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	result, err := r.keeper.EndLeakedSecrets(ctx, r.client)
	switch {
	case errors.Is(err, clients.ErrNotRotated):
		return result, &Refused{CodeConflict, err.Error()}
	case err != nil:
		return result, &KeyError{r.manager.GetName(), nil, err}
	}
	return result, nil
}

// multiSecretKey is an application key whose OAuth client can have several secrets at once.
type multiSecretKey struct {
	readyKey
	keeper keymanagers.SecretKeeper
	client keymanagers.Client
}

func (s *Service) secretKeeperFor(v *state.View, dev *Developer, application, id string) (*multiSecretKey, error) {
	r, err := s.loadReadyKey(v, dev, application, id)
	if err != nil {
		return nil, err
	}
	keeper, ok := r.connector.(keymanagers.SecretKeeper)
	if !ok {
		return nil, s.unsupportedError(r.manager, "store several secrets for a client")
	}
	secrets, err := s.open(v, r.key)
	if err != nil {
		return nil, err
	}
	return &multiSecretKey{r, keeper, clientOf(r.app.GetName(), r.key, secrets)}, nil
}

// DeleteKey deletes an application key and its OAuth client, unless the client was imported. The key's tokens
// are rejected at once. pending is set if the key manager has not deleted the client yet.
func (s *Service) DeleteKey(
	ctx context.Context, v *state.View, dev *Developer, application, id string,
) (pending *state.PendingChange, err error) {
	if _, err := s.getForUpdate(v, dev, application); err != nil {
		return nil, err
	}

	k, err := s.Key(v, dev, application, id)
	propose := s.proposeWithNewKey
	if command.HasKey(ctx) { // the state machine detects a retry
		propose = s.persist
		if errors.Is(err, command.NotFound) {
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}

	if err := checkKeyDeletion(v, dev, k); err != nil {
		return nil, err
	}
	if k.GetState() == state.KeyPending && k.GetStep() == state.KeyStepRegister {
		return nil, &Refused{CodeInProgress, "the key is being created; wait until that succeeds or fails"}
	}

	shortCtx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	_, err = propose(shortCtx, &command.DeleteApplicationKey{
		Tenant: dev.Tenant, Application: application, Id: id, Expect: k.GetGeneration(), ByDeveloper: !dev.Admin,
	})
	switch {
	case errors.Is(err, command.Stale):
		return nil, ErrKeyBusy
	case err != nil:
		return nil, err
	}
	return s.tryPendingNow(ctx, dev.Tenant, application, id)
}

// CleanUp removes an application key (OAuth client) whose creation did not finish. It is safe to repeat. If
// the deletion at the key manager is still queued, CleanUp returns that queue entry.
func (s *Service) CleanUp(
	ctx context.Context, v *state.View, dev *Developer, application, id string,
) (pending *state.PendingChange, err error) {
	k, err := s.Key(v, dev, application, id)
	if err != nil {
		if e := v.PendingChange(dev.Tenant, application, id); e != nil && errors.Is(err, command.NotFound) {
			if _, err := s.getForUpdate(v, dev, application); err == nil { // already cleaned up locally, but the remote deletion is pending
				return s.tryPendingNow(ctx, e.GetTenant(), e.GetApplication(), e.GetKeyId())
			}
		}
		return nil, err
	}

	if k.HasClient() {
		return nil, &Refused{CodeConflict, "the key has its client, so there is nothing to clean up; change it again, or delete it"}
	}
	return s.DeleteKey(ctx, v, dev, application, id)
}

// tryPendingNow immediately tries to send an application key's queued change to its key manager. It returns
// the change if it is still queued, and nil otherwise.
func (s *Service) tryPendingNow(ctx context.Context, tenant, application, key string) (*state.PendingChange, error) {
	v, err := s.cfg.View(ctx, state.Local)
	if err != nil {
		return nil, err
	}
	e := v.PendingChange(tenant, application, key)
	if e == nil {
		return nil, nil
	}
	const wait = 5 * time.Second
	// The original request was authorized, so the rest runs with the server's authority.
	try := func(ctx context.Context) { s.tryPending(ctx, v, e) }
	if _, err := s.runInBackground(authz.AsServer(ctx), tenant, wait, workTimeout, try); err != nil {
		return e, nil // the leader's job retries
	}
	after, err := s.cfg.View(ctx, state.Stale)
	if err != nil {
		return nil, err
	}
	remaining := after.PendingChange(tenant, application, key)
	return remaining, nil
}
