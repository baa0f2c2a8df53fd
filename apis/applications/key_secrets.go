package applications

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tokens/destination"
)

// keySecrets holds the secrets of an application's OAuth client that are stored encrypted: the client secret
// and the credentials for managing the client's registration.
type keySecrets struct {
	Management map[string]string `json:"management,omitempty"`
	Secret     string            `json:"secret,omitempty"`    // stored only if the connector issues test tokens
	New        string            `json:"new,omitempty"`       // a new secret, stored for the response or its retry
	Shown      bool              `json:"shown,omitempty"`     // a response has contained New
	By         string            `json:"by,omitempty"`        // hex Idempotency-Key of the request that regenerated the secret
	Body       string            `json:"body,omitempty"`      // hex hash of that request's body
	First      *string           `json:"first,omitempty"`     // the first secret, once it is replaced; "" if it was not stored
	EndedOld   bool              `json:"ended_old,omitempty"` // the key manager was seen to refuse the secret before New
	Unasked    bool              `json:"unasked,omitempty"`   // the key manager has made New by itself
	Unmanaged  bool              `json:"unmanaged,omitempty"` // see keymanagers.Client
	MayExist   bool              `json:"may_exist,omitempty"` // a registration that failed may have left a client

	moved bool // the secrets were discarded because the key manager's address changed
}

// noteReplaced must be called before Secret is replaced. A server that keeps old secrets may keep the first for good, as Entra does
// for a mapped client.
func (k *keySecrets) noteReplaced() {
	if k.First == nil {
		k.First = new(k.Secret)
	}
}

// copyFrom copies to k the credentials needed to manage OAuth client c later, such as its RFC 7592 access
// token. It also copies the client secret if connector can request tokens for c (implements TokenIssuer).
func (k *keySecrets) copyFrom(connector keymanagers.Connector, c *keymanagers.Client) {
	if c.Management != nil {
		k.Management = c.Management
	}
	if _, asks := connector.(keymanagers.TokenIssuer); asks && c.Secret != "" {
		k.Secret = c.Secret.Reveal()
	}
}

func keyLabel(k *state.ApplicationKey) string { return "application key/" + k.FullID() }

// open decrypts an application key's secrets. It returns none if the key manager's URLs now point to other
// servers, which must not receive the secrets.
func (s *Service) open(v *state.View, k *state.ApplicationKey) (*keySecrets, error) {
	out := &keySecrets{}
	if k.GetSealed() == "" {
		return out, nil
	}

	plain, err := s.boundSecrets().Open(v, keyLabel(k), s.cfg.Registry.OriginsOf(s.keyManagerOf(v, k)), k.GetSealed())
	if errors.Is(err, destination.ErrMoved) {
		return &keySecrets{moved: true}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("unseal the secrets of key %q: %w", k.GetId(), err)
	}
	if err := json.Unmarshal(plain, out); err != nil {
		return nil, fmt.Errorf("unseal the secrets of key %q: %w", k.GetId(), err)
	}

	if s.cfg.IsDryRun {
		out.hide()
	}
	return out, nil
}

// hide replaces each client secret by a placeholder.
func (k *keySecrets) hide() {
	for _, secret := range []*string{&k.Secret, &k.New, k.First} {
		if secret != nil && *secret != "" {
			*secret = "hidden-in-a-dry-run"
		}
	}
}

func (s *Service) sealSecrets(v *state.View, k *state.ApplicationKey, what *keySecrets) error {
	k.Sealed = ""
	if what.Management == nil && what.Secret+what.New == "" && !what.Unmanaged && !what.MayExist {
		return nil
	}

	plain, err := json.Marshal(what)
	if err != nil {
		return err
	}
	k.Sealed, err = s.boundSecrets().Seal(v, keyLabel(k), s.cfg.Registry.OriginsOf(s.keyManagerOf(v, k)), plain)
	return err
}

func (s *Service) boundSecrets() destination.Secrets {
	return destination.Secrets{Sealer: s.cfg.Seal, Opener: s.cfg.Open}
}

// keyManagerOf returns the key manager (authorization server) where the OAuth client of application key k is
// registered. It returns nil if that key manager was deleted or replaced.
func (s *Service) keyManagerOf(v *state.View, k *state.ApplicationKey) *state.KeyManager {
	m, ok := s.cfg.Registry.Get(v, k.GetTenant(), k.GetKeyManager())
	if !ok || managerID(m) != k.GetKeyManagerId() {
		return nil
	}
	return m
}

// storeCredentials saves the new registration access token or the new secret that a key manager has returned for
// k's OAuth client (RFC 7592 §2). Losing them would lock Keyraft or the application out, so the write ignores
// the caller's deadline and permissions. storeCredentials returns the
// updated record for the caller's next write. After a concurrent update or a failure, which it logs, it
// returns k.
func (s *Service) storeCredentials(
	ctx context.Context, v *state.View, k *state.ApplicationKey, sent *keySecrets, returned keymanagers.Client,
) *state.ApplicationKey {
	sameManagement := len(returned.Management) == 0 || maps.Equal(sent.Management, returned.Management)
	if sent.moved || sameManagement && returned.Secret == "" {
		return k
	}

	ctx, cancel := context.WithTimeout(authz.AsServer(context.WithoutCancel(ctx)), workTimeout)
	defer cancel()
	stored, err := s.replaceCredentials(ctx, v, k, sent, returned)
	if err == nil {
		return stored
	}

	for refusal := new(Refused); errors.As(err, &refusal) && refusal.Code == CodeInProgress && ctx.Err() == nil; {
		var latest *state.ApplicationKey
		latest, err = s.reloadKey(ctx, k)
		latest = cmp.Or(latest, k)
		if err == nil && latest.GetConsumerKey() == k.GetConsumerKey() {
			_, err = s.replaceCredentials(ctx, v, latest, sent, returned)
		}
	}
	if err != nil && !errors.Is(err, command.NotFound) {
		s.cfg.Log.Warn("the new credentials of a key could not be stored", "key", k.FullID(), "error", err)
	}
	return k
}

// replaceCredentials stores each credential of answer that is new, unless another request has replaced the one that
// was sent. A new secret is kept for one showing. It returns the updated record.
func (s *Service) replaceCredentials(
	ctx context.Context, v *state.View, k *state.ApplicationKey, sent *keySecrets, answer keymanagers.Client,
) (*state.ApplicationKey, error) {
	secrets, err := s.open(v, k)
	if err != nil || secrets.moved {
		return k, err
	}

	next := proto.CloneOf(k)
	if len(answer.Management) > 0 && maps.Equal(secrets.Management, sent.Management) {
		secrets.Management = answer.Management
	}
	if answer.Secret != "" && secrets.Secret == sent.Secret && (mayKeepSecret(k) || sent.Secret != "") {
		secrets.noteReplaced()
		secrets.Secret = answer.Secret.Reveal()
		next.SecretExpiresAt = expiryOf(answer)
		next.SecretReplacedAt = s.cfg.Now().UnixMilli()
		if k.GetKeyManagerId() != 0 {
			secrets.New = secrets.Secret
			secrets.Shown = false
			secrets.Unasked = true
			secrets.By = ""
		}
		if !mayKeepSecret(k) {
			secrets.Secret = ""
		}
	}

	if err := s.sealSecrets(v, next, secrets); err != nil {
		return nil, err
	}
	stored, err := s.storeKey(ctx, next, k.GetGeneration())
	if errors.Is(err, command.NotFound) {
		if err := s.keepForDeletion(ctx, next); err != nil {
			return stored, err
		}
	}
	return stored, err
}

// reloadKey returns the latest committed version of k, the record of an application's OAuth client, or nil.
func (s *Service) reloadKey(ctx context.Context, k *state.ApplicationKey) (*state.ApplicationKey, error) {
	v, err := s.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return nil, err
	}
	return v.ApplicationKey(k.GetTenant(), k.GetApplication(), k.GetId())
}

// isWaiting reports whether the key manager has replaced the secret by itself, and nobody has seen the new one.
func (k *keySecrets) isWaiting() bool { return k.Unasked && k.New != "" && !k.Shown }

// mayKeepSecret reports whether a new secret of k's client may be stored for test tokens. A mapped client gives them
// only if its developers may manage it, because they may be the thieves of the old secret.
func mayKeepSecret(k *state.ApplicationKey) bool { return !k.GetMapped() || k.GetManaged() }

// callClient makes a call that reads or updates k's client, and stores the credentials that come back, even with an
// error. It returns the updated record, and the answer, which has a secret only if that is new.
func (s *Service) callClient(
	ctx context.Context, v *state.View, connector keymanagers.Connector, title string, k *state.ApplicationKey,
	call func(context.Context, keymanagers.Client) (keymanagers.Client, error),
) (*state.ApplicationKey, keymanagers.Client, error) {
	secrets, err := s.open(v, k)
	if err != nil {
		return k, keymanagers.Client{}, err
	}
	sent := clientOf(title, k, secrets)
	// Servers also return the secret that a client has had all along. Whoever has mapped a client may see another
	// secret only in place of one that has worked until this call.
	_, knowsSecret := connector.(keymanagers.TokenIssuer) // see copyFrom
	knowsSecret = knowsSecret && !secrets.moved
	if knowsSecret && k.GetMapped() && k.GetKeyManagerId() != 0 {
		found, _ := keymanagers.ProveSecret(ctx, connector, sent)
		knowsSecret = found == keymanagers.SecretWorks
	}
	answer, err := call(ctx, sent)
	switch {
	case k.GetKeyManagerId() == 0: // the built-in key manager returns only new secrets
	case knowsSecret:
		answer.Secret = keymanagers.FindNewSecret(ctx, connector, sent, answer)
	default:
		answer.Secret = ""
	}
	return s.storeCredentials(ctx, v, k, secrets, answer), answer, err
}

// clientOf builds the Client to pass to a key manager connector from k, the stored record of an OAuth client.
// secrets holds k's decrypted secrets. title becomes the display name, unless the client was imported rather
// than created by Keyraft.
func clientOf(title string, k *state.ApplicationKey, secrets *keySecrets) keymanagers.Client {
	if k.GetMapped() {
		title = ""
	}
	c := keymanagers.Client{
		ID: k.GetConsumerKey(), Secret: seal.Secret(secrets.Secret), Name: k.GetClientName(), Title: title, Application: k.GetApplication(),
		GrantTypes: k.GetGrantTypes(), RedirectURIs: k.GetRedirectUris(), Scopes: k.GetScopes(),
		Settings: keymanagers.Settings{}, Management: secrets.Management, ApprovedBy: k.GetApprovedBy(), Mapped: k.GetMapped(),
	}
	if k.GetKeyManagerId() != 0 && k.GetStep() == state.KeyStepRegister { // any ID is that of a lost client
		c.ID = ""
	}
	for _, s := range k.GetSettings() {
		c.Settings[s.GetName()] = s.GetValues()
	}
	return c
}
