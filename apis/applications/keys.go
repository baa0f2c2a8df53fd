package applications

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/builtin"
	"github.com/keyraft/keyraft/tenants/authz"
)

// The environments for which a developer's application can have an OAuth client (an application key).
const (
	Production = subscription.Production
	Sandbox    = subscription.Sandbox
)

const (
	// requestTimeout is how long a request waits for a key manager. The work then continues in the
	// background.
	requestTimeout = 12 * time.Second
	// workTimeout limits the background work, including its commit. No other request starts the same work
	// during this time.
	workTimeout = 30 * time.Second
	// writeTimeout limits the state writes at the start and end of a request.
	writeTimeout = 5 * time.Second
)

// KeyInput holds a developer's settings for creating or changing one of an application's OAuth clients (an
// "application key").
type KeyInput struct {
	KeyManager   string // "": the built-in one
	KeyType      string // PRODUCTION, SANDBOX
	GrantTypes   []string
	RedirectURIs []string
	Scopes       []string
	Settings     keymanagers.Settings // fields of the connector
	Managed      bool                 // for MapKey: developers may change the client

	checked []string // Scopes and those in Settings, once they are allowed
}

// Key is an application key (an application's OAuth client at one key manager) with its new client secret, if
// any. The secret is shown only once.
type Key struct {
	*state.ApplicationKey
	Secret seal.Secret // "" for none
	// Warnings say what the key manager has done differently than it was asked in this request.
	Warnings []string
}

// KeyError reports a failed operation on an application's OAuth client at a key manager (an authorization
// server). Key, if set, is the stored record of that client.
type KeyError struct {
	KeyManager string
	Key        *state.ApplicationKey
	Err        error
}

// Error returns the cause's message, adding the key manager's name if the message does not contain it.
func (e *KeyError) Error() string {
	text := e.Err.Error()
	if !strings.Contains(text, e.KeyManager) {
		text = fmt.Sprintf("key manager %q: %v", e.KeyManager, text)
	}
	return text
}

// Unwrap returns the cause.
func (e *KeyError) Unwrap() error { return e.Err }

// OfferedManagers returns the key managers at which the developer may create OAuth clients.
func (s *Service) OfferedManagers(v *state.View, dev *Developer) []*state.KeyManager {
	return slices.DeleteFunc(s.cfg.Registry.List(v, dev.Tenant), func(m *state.KeyManager) bool {
		offersKeys := m.GetRegistration() || m.GetOutOfBand()
		return m.GetDisabled() || !offersKeys || !s.canUse(dev, m)
	})
}

func (s *Service) canUse(dev *Developer, m *state.KeyManager) bool {
	if dev.Partner {
		return s.cfg.Registry.AllowsPartner(m, dev.Roles)
	}
	return dev.Admin || s.cfg.Registry.AllowsRoles(m, dev.Roles)
}

// usableManager returns the named key manager if it is enabled and the developer may use it.
func (s *Service) usableManager(v *state.View, dev *Developer, name string) (*state.KeyManager, error) {
	m, ok := s.cfg.Registry.Get(v, dev.Tenant, cmp.Or(name, match.Resident))
	switch {
	case !ok:
		return nil, validation.Errorf("key_manager", "there is no such key manager; choose one from the application's list of key managers")
	case !s.canUse(dev, m):
		return nil, &Refused{CodeForbidden, fmt.Sprintf("your roles don't allow keys of the key manager %q; ask an administrator", m.GetName())}
	case m.GetDisabled():
		return nil, &Refused{CodeConflict, fmt.Sprintf("the key manager %q is disabled", m.GetName())}
	}
	return m, nil
}

// loadAppAndManager returns the given application and key manager. It returns an error unless the developer
// may change the application and use the key manager.
func (s *Service) loadAppAndManager(
	v *state.View, dev *Developer, application, manager string,
) (*state.Application, *state.KeyManager, error) {
	app, err := s.getForUpdate(v, dev, application)
	if err != nil {
		return nil, nil, err
	}
	m, err := s.usableManager(v, dev, manager)
	return app, m, err
}

// managerID returns the key manager ID that is stored in the records of applications' OAuth clients. It is
// always 0 for the built-in key manager.
func managerID(m *state.KeyManager) uint64 {
	if m.GetName() == match.Resident {
		return 0
	}
	return m.GetId()
}

// keyOf returns the key with the given type and key manager, or nil.
func keyOf(keys []*state.ApplicationKey, m *state.KeyManager, kind string) *state.ApplicationKey {
	for _, k := range keys {
		if k.GetKeyManagerId() == managerID(m) && k.GetKeyType() == kind {
			return k
		}
	}
	return nil
}

// ListKeys lists an application's keys, which are its OAuth clients at authorization servers.
func (s *Service) ListKeys(v *state.View, dev *Developer, application string) ([]*state.ApplicationKey, error) {
	app, err := s.getForUpdate(v, dev, application)
	if err != nil {
		return nil, err
	}
	keys, err := v.ApplicationKeys(app.GetTenant(), app.GetId())
	for i, k := range keys {
		keys[i] = s.markInterrupted(followClient(v, k))
	}
	return keys, err
}

// builtInClient returns the client of a key at the built-in key manager, or nil.
func builtInClient(v *state.View, k *state.ApplicationKey) *state.Client {
	client := v.Client(k.GetTenant(), k.GetConsumerKey())
	if !k.IsKeyOf(client) {
		return nil
	}
	return client
}

// followClient gives a key of the built-in key manager the present settings of its client, so that no edit undoes what an
// administrator has changed there. It modifies and returns k.
func followClient(v *state.View, k *state.ApplicationKey) *state.ApplicationKey {
	if client := builtInClient(v, k); client != nil && k.HasClient() {
		now := builtin.Current(client, clientOf("", k, &keySecrets{}).Settings)
		k.GrantTypes = now.GrantTypes
		k.RedirectUris = now.RedirectURIs
		k.Scopes = now.Scopes
		setSettings(k, now.Settings)
	}
	return k
}

// markInterrupted returns a copy of k marked as failed if its creation timed out, for example because the
// node stopped. Otherwise it returns k.
func (s *Service) markInterrupted(k *state.ApplicationKey) *state.ApplicationKey {
	if k.GetState() == state.KeyPending && k.GetStep() == state.KeyStepRegister && s.cfg.Now().UnixMilli() >= k.GetUntil() {
		k = proto.CloneOf(k)
		k.Until = k.LockedUntil()
		k.State = state.KeyFailed
		k.Error = "creation was interrupted; repeat the request, or clean the key up"
	}
	return k
}

// Key returns the application's key (the record of one of its OAuth clients) with the given id.
func (s *Service) Key(v *state.View, dev *Developer, application, id string) (*state.ApplicationKey, error) {
	app, err := s.getForUpdate(v, dev, application)
	if err != nil {
		return nil, err
	}
	return s.findKey(v, app, id)
}

func (s *Service) findKey(v *state.View, app *state.Application, id string) (*state.ApplicationKey, error) {
	k, err := v.ApplicationKey(app.GetTenant(), app.GetId(), id)
	if err != nil {
		return nil, err
	}
	if k == nil {
		return nil, command.NotFound
	}
	return s.markInterrupted(followClient(v, k)), nil
}

// GenerateKey creates an OAuth client for the application at a key manager (authorization server), and
// returns the client's record and secret. If the call times out, the returned record is marked as pending and
// has no secret. A retry on any node resumes the creation of the same client and returns its secret.
func (s *Service) GenerateKey(ctx context.Context, v *state.View, dev *Developer, application string, in *KeyInput) (*Key, error) {
	app, m, err := s.loadAppAndManager(v, dev, application, in.KeyManager)
	if err != nil {
		return nil, err
	}
	if !m.GetRegistration() {
		return nil, &Refused{CodeConflict, fmt.Sprintf("creating clients at the key manager %q is disabled; map a client that exists there", m.GetName())}
	}

	keys, err := v.ApplicationKeys(app.GetTenant(), app.GetId())
	if err != nil {
		return nil, err
	}
	old := keyOf(keys, m, in.KeyType)
	settings, err := s.check(v, dev, app, m, old, in)
	if err != nil {
		return nil, err
	}

	approved := m.GetName() == match.Resident && dev.Admin &&
		(authz.HasUserGrant(in.GrantTypes) || len(in.Scopes)+len(settings[fieldResources]) > 0)
	if approved || slices.ContainsFunc(in.Scopes, func(scope string) bool { return strings.HasPrefix(scope, oauth.OwnScopes) }) {
		if err := authz.CheckEffectsIn(ctx, dev.Tenant, authz.Register); err != nil {
			return nil, err // checked before any write, because the client would be privileged or approved
		}
	}

	connector, err := s.cfg.Registry.ConnectorFor(v, m)
	if err != nil {
		return nil, err
	}
	if old != nil {
		if shown, err := s.resolveExistingKey(ctx, v, connector, old); shown != nil || err != nil {
			return shown, err
		}
	} else if err := checkKeyLimit(v, app.GetTenant(), keys); err != nil {
		return nil, err
	}

	k, err := s.storePendingKey(ctx, v, dev, app, m, old, in, settings)
	if err != nil {
		return nil, err
	}
	earlierLock := old.LockedUntil()
	return s.runStep(ctx, v, dev, m, k, func(ctx context.Context) (*Key, error) {
		key, err := s.register(ctx, v, app, m, connector, k, earlierLock)
		if err != nil {
			return nil, err
		}
		return s.prepareChangedKey(ctx, v, key), nil
	})
}

// resolveExistingKey handles a request to generate an application key that already has a record, as in a
// retry. It returns the key to respond with, or nil, nil if the OAuth client must still be created.
func (s *Service) resolveExistingKey(
	ctx context.Context, v *state.View, connector keymanagers.Connector, k *state.ApplicationKey,
) (*Key, error) {
	switch {
	case s.markInterrupted(k).GetState() == state.KeyPending:
		return &Key{ApplicationKey: k}, nil
	case !k.HasClient() && k.GetMapped():
		return nil, &Refused{CodeConflict, "this key's client was mapped and can't be created from here; clean the key up, then map a client again"}
	case !k.HasClient():
		return nil, nil
	}

	secrets, err := s.open(v, k)
	if err != nil {
		return nil, err
	}
	repeats, err := isRetryFor(ctx, k)
	if err != nil {
		return nil, err
	}

	if derives, ok := connector.(keymanagers.Repeater); ok && repeats {
		secret, same, err := derives.RederiveSecret(ctx, clientOf("", k, secrets))
		switch {
		case errors.Is(err, keymanagers.ErrNoClient):
			return nil, nil
		case err != nil:
			return nil, err
		case same:
			return &Key{ApplicationKey: k, Secret: secret}, nil
		}
		repeats = false
	}

	unseen := secrets.New != "" && !secrets.Shown && !k.GetMapped()
	if secrets.First == nil && (repeats || unseen) { // a later secret takes the rights of a rotation
		return s.markSecretShown(ctx, v, &Key{ApplicationKey: k, Secret: seal.Secret(cmp.Or(secrets.New, secrets.Secret))})
	}
	return nil, &Refused{CodeExists, fmt.Sprintf("the application already has a %s key at the key manager %q; regenerate its secret, or delete it first", k.GetKeyType(), k.GetKeyManager())}
}

// noteRequest lets isRetryFor recognize the request that creates k.
func noteRequest(ctx context.Context, k *state.ApplicationKey) {
	if idem, ok := command.KeyFrom(ctx); ok {
		k.Request = append(idem.Key[:], idem.Body[:]...)
	}
}

// isRetryFor reports whether k was created with the request's Idempotency-Key. The error is command.KeyReused if that request
// had another body.
func isRetryFor(ctx context.Context, k *state.ApplicationKey) (bool, error) {
	idem, ok := command.KeyFrom(ctx)
	body, hasKey := bytes.CutPrefix(k.GetRequest(), idem.Key[:])
	if ok && hasKey && !bytes.Equal(body, idem.Body[:]) {
		return false, command.KeyReused
	}
	return ok && hasKey, nil
}

// markSecretShown records that the developer has seen the new secret of the OAuth client k. It erases the
// copy of the secret that was stored for display, unless the request has an Idempotency-Key and may be
// retried.
func (s *Service) markSecretShown(ctx context.Context, v *state.View, k *Key) (*Key, error) {
	secrets, err := s.open(v, k.ApplicationKey)
	if err != nil || secrets.New == "" || secrets.Shown {
		return k, err
	}
	if command.HasKey(ctx) {
		secrets.Shown = true
	} else {
		secrets.New = ""
	}
	next := proto.CloneOf(k.ApplicationKey)
	if err := s.sealSecrets(v, next, secrets); err != nil {
		return nil, err
	}
	stored, err := s.storeKey(ctx, next, k.GetGeneration())
	if err != nil {
		return nil, err
	}
	return &Key{stored, k.Secret, k.Warnings}, nil
}

// storePendingKey stores an application key (an application's OAuth client at key manager m) in the pending
// state. Call it before asking m to create the client. old is the record of an earlier attempt, or nil.
func (s *Service) storePendingKey(
	ctx context.Context, v *state.View, dev *Developer, app *state.Application, m *state.KeyManager,
	old *state.ApplicationKey, in *KeyInput, settings keymanagers.Settings,
) (*state.ApplicationKey, error) {
	k := &state.ApplicationKey{Tenant: app.GetTenant(), Application: app.GetId(), Id: newKeyID(),
		KeyManager: m.GetName(), KeyManagerId: managerID(m), KeyType: in.KeyType}
	if old != nil {
		k = proto.CloneOf(old)
	} else {
		k.ClientName = clientName(v, app, k)
		// With its ID, revocations reach the client even if its creation fails halfway.
		if vendor, _ := s.cfg.Registry.Vendor(m.GetType()); k.GetKeyManagerId() == 0 {
			k.ConsumerKey = k.GetId()
		} else if vendor.ClientID != nil {
			k.ConsumerKey = vendor.ClientID(k.GetClientName())
		}
	}

	if err := in.applyTo(k, settings); err != nil {
		return nil, err
	}
	if s.isLocked(old) && !proto.Equal(k, old) { // only a repetition need not wait for the last attempt
		return nil, ErrKeyBusy
	}
	if old.GetState() == state.KeyPending && k.GetKeyManagerId() != 0 {
		if err := s.noteInterruption(v, k); err != nil {
			return nil, err
		}
	}

	noteRequest(ctx, k)
	k.State = state.KeyPending
	k.Step = state.KeyStepRegister
	k.Error = ""
	k.Attempts++
	k.Until = s.cfg.Now().Add(workTimeout).UnixMilli()
	noteAuthor(ctx, dev, k)

	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return s.storeKey(ctx, k, old.GetGeneration())
}

// noteInterruption records in k that an attempt which never finished may have left a client.
func (s *Service) noteInterruption(v *state.View, k *state.ApplicationKey) error {
	secrets, err := s.open(v, k)
	if err != nil {
		return err
	}
	secrets.MayExist = true
	return s.sealSecrets(v, k, secrets)
}

func (in *KeyInput) applyTo(k *state.ApplicationKey, settings keymanagers.Settings) error {
	k.GrantTypes = in.GrantTypes
	k.RedirectUris = in.RedirectURIs
	k.Scopes = in.Scopes
	k.CheckedScopes = in.checked
	setSettings(k, settings)
	chosen := &state.ApplicationKey{GrantTypes: k.GrantTypes, RedirectUris: k.RedirectUris, Scopes: k.Scopes, Settings: k.Settings}
	if proto.Size(chosen) > maxChosen {
		return validation.Errorf("redirect_uris", "a key's redirect URIs, scopes and settings have at most %d bytes in all", maxChosen)
	}
	return nil
}

func setSettings(k *state.ApplicationKey, settings keymanagers.Settings) {
	k.Settings = nil
	for name, values := range settings {
		k.Settings = append(k.Settings, &state.ConnectorSetting{Name: name, Values: values})
	}
	slices.SortFunc(k.Settings, func(x, y *state.ConnectorSetting) int { return strings.Compare(x.GetName(), y.GetName()) })
}

// runStep runs work, which sets up the OAuth client k at key manager m, and returns its result. If work takes
// longer than requestTimeout, runStep returns k unchanged and work continues in the background.
func (s *Service) runStep(
	ctx context.Context, v *state.View, dev *Developer, m *state.KeyManager, k *state.ApplicationKey, work func(context.Context) (*Key, error),
) (*Key, error) {
	type outcome struct {
		key *Key
		err error
	}
	done := make(chan outcome, 1)
	ended, err := s.runInBackground(ctx, k.GetTenant(), requestTimeout, workTimeout, func(ctx context.Context) {
		key, err := work(ctx)
		done <- outcome{key, err}
	})
	switch {
	case err != nil: // the work never started; a retry finds the record
		return nil, &KeyError{m.GetName(), k, err}
	case !ended:
		return &Key{ApplicationKey: k}, nil
	}
	out := <-done
	if out.err != nil || out.key.Secret == "" {
		return out.key, out.err
	}
	if err := s.recheckDeveloper(ctx, dev, k); err != nil {
		return nil, err // the secret waits for another developer
	}
	return s.markSecretShown(ctx, v, out.key)
}

// recheckDeveloper fails if the developer has lost k's application while its key manager was working. The built-in one needs
// no such check, because the state machine has made it.
func (s *Service) recheckDeveloper(ctx context.Context, dev *Developer, k *state.ApplicationKey) error {
	if dev.Reload == nil || k.GetKeyManagerId() == 0 {
		return nil
	}

	v, err := s.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}
	dev, err = dev.Reload(v)
	if err != nil {
		return err
	}
	_, err = s.getForUpdate(v, dev, k.GetApplication())
	return err
}

// register creates an OAuth client for app at key manager m. It saves the new client's ID and credentials, or
// the failure, in k, the local record of that client. earlierLock is the Until that the last attempt has left.
func (s *Service) register(
	ctx context.Context, v *state.View, app *state.Application, m *state.KeyManager, connector keymanagers.Connector,
	k *state.ApplicationKey, earlierLock int64,
) (*Key, error) {
	secrets, err := s.open(v, k)
	if err != nil {
		return nil, err
	}

	want := clientOf(app.GetName(), k, secrets)
	if want.ID == "" && k.GetAttempts() > 1 {
		if want.ID, err = keymanagers.FindClientID(ctx, connector, k.GetClientName()); err != nil {
			return nil, s.recordFailure(ctx, m, k, earlierLock, err)
		}
	}

	errScopes := s.createNamedScopes(ctx, v, m, connector, k) // many servers take a client without them
	ctx, remainingLock := s.watchWrites(ctx)
	var hasConnected atomic.Bool // without a connection, the server has got nothing
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { hasConnected.Store(true) }}
	client, err := connector.Create(httptrace.WithClientTrace(ctx, trace), want)
	if err != nil {
		k = s.storeCredentials(ctx, v, k, secrets, keymanagers.Client{Management: client.Management})
		inDoubt := remainingLock() != 0 || hasConnected.Load() && mayHaveArrived(ctx, err)
		if _, lists := connector.(keymanagers.Lister); !lists && inDoubt {
			err = fmt.Errorf("%w. If the server got the request, it may now have an unused client named %s", err, want.Name)
			k = proto.CloneOf(k)
			secrets.MayExist = true
			err = errors.Join(err, s.sealSecrets(v, k, secrets))
		}
		return nil, s.recordFailure(ctx, m, k, max(earlierLock, remainingLock()), explainRefusedScope(err, errScopes))
	}

	next := proto.CloneOf(k)
	next.State = state.KeyCreated
	next.Step = ""
	next.Until = max(earlierLock, remainingLock())
	next.ConsumerKey = client.ID
	next.PreparedScopes = nil // these three were those of a lost client
	next.PreparedAudiences = nil
	next.PrepareError = ""
	next.SecretExpiresAt = expiryOf(client)
	if k.GetConsumerKey() != "" { // it replaces a lost client
		next.SecretReplacedAt = s.cfg.Now().UnixMilli()
	}
	warnings := takeAnswer(next, client)

	secrets.copyFrom(connector, &client)
	if k.GetKeyManagerId() != 0 {
		secrets.First = nil // these two were those of a lost client
		secrets.By = ""
		secrets.New = client.Secret.Reveal()
		secrets.Shown = false
		secrets.Unmanaged = client.Unmanaged
	}

	if err := s.sealSecrets(v, next, secrets); err != nil {
		return nil, err
	}
	stored, err := s.storeKey(ctx, next, k.GetGeneration())
	if errors.Is(err, command.NotFound) && s.keepForDeletion(ctx, next) != nil { // the key was deleted meanwhile
		if err := deleteClient(ctx, connector, k.GetKeyManagerId(), &client); err != nil { // the caller must not learn its ID
			s.cfg.Log.Warn("the client of a deleted key could not be deleted", "key", k.FullID(), "client", client.ID, "error", err)
		}
	}
	if err != nil {
		return nil, err
	}
	return &Key{stored, client.Secret, warnings}, nil
}

// recordFailure marks the application key k as failed, stores the cause and the end of its lock, and returns a *KeyError.
func (s *Service) recordFailure(ctx context.Context, m *state.KeyManager, k *state.ApplicationKey, until int64, cause error) error {
	next := proto.CloneOf(k)
	next.State = state.KeyFailed
	next.Until = until
	next.Error = truncateError(cause.Error())

	// If this write fails, the key still counts as failed once workTimeout passes.
	write, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	if stored, err := s.storeKey(write, next, k.GetGeneration()); err == nil {
		next = stored
	}
	return &KeyError{m.GetName(), next, cause}
}

// maxError is the maximum stored length of a key manager's error message, in bytes.
const maxError = 1000

func truncateError(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), maxError)], "")
}

// storeKey writes an application key if the stored version equals expect. It retries until ctx ends, to
// survive a leader election.
func (s *Service) storeKey(ctx context.Context, k *state.ApplicationKey, expect uint64) (*state.ApplicationKey, error) {
	principal, _ := authz.PrincipalFrom(ctx)
	c := &command.PutApplicationKey{Key: k, Expect: expect, Accepted: principal.Power&authz.Cluster != 0}
	result, err := s.proposeWithNewKey(ctx, c)
	switch {
	case errors.Is(err, command.AlreadyUsed), errors.Is(err, command.Exists), errors.Is(err, command.Stale):
		return nil, &Refused{CodeInProgress, "another request is creating or changing the key; check the key, then try again"}
	case errors.Is(err, command.Conflict):
		return nil, &Refused{CodeConflict, "another application has this client of the key manager as its key, or a tenant that the application is shared with has a client or a user of this id"}
	case errors.Is(err, command.NotReady):
		return nil, errFull
	case err != nil:
		return nil, fmt.Errorf("store key %q: %w", k.GetId(), err)
	}

	if v, err := s.cfg.View(ctx, state.Local); err == nil { // it was applied here
		stored, err := v.ApplicationKey(k.GetTenant(), k.GetApplication(), k.GetId())
		if err == nil && stored != nil && stored.GetGeneration() == result.Generation {
			return stored, nil
		}
	}

	k = proto.CloneOf(k)
	k.Generation = result.Generation
	return k, nil
}

// proposeWithNewKey submits c to Raft under a new idempotency key, because one request may need to submit
// several commands.
func (s *Service) proposeWithNewKey(ctx context.Context, c command.Command) (command.Result, error) {
	raw := seal.GenerateKey()
	return s.persist(command.WithKey(ctx, command.Key(raw[:16]), [8]byte(raw[16:24])), c)
}

func (s *Service) persist(ctx context.Context, c command.Command) (command.Result, error) {
	for wait := 50 * time.Millisecond; ; wait = min(2*wait, time.Second) {
		result, err := s.cfg.Propose(ctx, c)
		if err == nil {
			return result, result.Err()
		}
		if !errors.Is(err, command.ErrUnavailable) && !errors.Is(err, command.ErrOutcomeUnknown) {
			return result, err
		}

		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
			timer.Stop()
			return result, err
		case <-timer.C:
		}
	}
}
