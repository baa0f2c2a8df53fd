package wso2

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/keymanagers"
)

// FindKeyID returns the ID of the key that a path names. Older calls name one at the built-in key manager by its type.
func FindKeyID(r *DeveloperRequest, name string) string {
	if name != applications.Production && name != applications.Sandbox {
		return name
	}
	keys, _ := r.Applications.ListKeys(r.View, r.Developer, r.ApplicationID) // the handler meets the same error
	for _, k := range keys {
		if k.GetKeyType() == name && k.GetKeyManagerId() == 0 {
			return k.GetId()
		}
	}
	return name
}

// keyLine describes one OAuth client of an application (an "application key") in WSO2's JSON format.
type keyLine struct {
	ID          string         `json:"keyMappingId"`
	KeyManager  string         `json:"keyManager"`
	ConsumerKey string         `json:"consumerKey"`
	Secret      string         `json:"consumerSecret,omitempty"`
	GrantTypes  []string       `json:"supportedGrantTypes"`
	CallbackURL string         `json:"callbackUrl"`
	State       string         `json:"keyState"` // APPROVED, CREATED (pending) or REJECTED (failed)
	KeyType     string         `json:"keyType"`
	Mode        string         `json:"mode"` // CREATED, MAPPED
	Properties  map[string]any `json:"additionalProperties"`
	Token       *tokenInfo     `json:"token,omitempty"` // only of a new key
}

type tokenInfo struct {
	AccessToken string   `json:"accessToken"`
	Scopes      []string `json:"tokenScopes"`
	Lifetime    int64    `json:"validityTime"` // seconds
}

func tokenInfoOf(t keymanagers.Token) *tokenInfo {
	return &tokenInfo{t.AccessToken.Reveal(), access.NonNil(strings.Fields(t.Scope)), int64(t.ExpiresIn.Seconds())}
}

func keyLineOf(k *state.ApplicationKey) keyLine {
	states := map[string]string{state.KeyCreated: "APPROVED", state.KeyPending: "CREATED", state.KeyFailed: "REJECTED"}
	out := keyLine{
		ID: k.GetId(), KeyManager: k.GetKeyManager(), KeyType: k.GetKeyType(), State: states[k.GetState()], Mode: "CREATED",
		ConsumerKey: access.ConsumerKeyOf(k), Properties: access.PropertiesOf(k),
		GrantTypes: access.NonNil(k.GetGrantTypes()), CallbackURL: strings.Join(k.GetRedirectUris(), ","),
	}
	if !applications.ActsAsCreated(k) {
		out.Mode = "MAPPED"
	}
	if out.KeyManager == state.ResidentKeyManager {
		out.KeyManager = residentName
	}
	return out
}

func (r *DeveloperRequest) writeKey(k *applications.Key, err error) error {
	if err != nil {
		return err
	}
	return r.writeKeyWith(k, nil)
}

func (r *DeveloperRequest) writeKeyWith(k *applications.Key, token *tokenInfo) error {
	status := fasthttp.StatusOK
	l := keyLineOf(k.ApplicationKey)
	l.Secret = k.Secret.Reveal()
	l.Token = token
	if k.GetState() == state.KeyPending {
		status = fasthttp.StatusAccepted
	}
	return r.writeJSON(status, l)
}

// keyBody is the request body of WSO2's generate-keys, map-keys and key update calls.
type keyBody struct {
	KeyManager  string          `json:"keyManager"`
	KeyType     string          `json:"keyType"`
	GrantTypes  []string        `json:"grantTypesToBeSupported"`
	Supported   []string        `json:"supportedGrantTypes"` // of an update
	CallbackURL string          `json:"callbackUrl"`
	Scopes      []string        `json:"scopes"`
	Properties  json.RawMessage `json:"additionalProperties"`
	ConsumerKey string          `json:"consumerKey"`
	Secret      string          `json:"consumerSecret"`
}

// decode fills b from the request body, and returns it in our form.
func (b *keyBody) decode(r *DeveloperRequest) (*applications.KeyInput, error) {
	if err := decodeKnown(r.RequestCtx, b); err != nil {
		return nil, err
	}
	if b.KeyManager == residentName {
		b.KeyManager = state.ResidentKeyManager
	}
	if b.GrantTypes == nil {
		b.GrantTypes = b.Supported
	}
	callbacks := splitCallbackURLs(b.CallbackURL)
	if !hasRedirect(b.GrantTypes) { // scripts fill the field with anything, such as wso2.org
		callbacks = slices.DeleteFunc(callbacks, func(callback string) bool { return !strings.Contains(callback, ":") })
	}
	settings, err := parseProperties(b.Properties)
	return &applications.KeyInput{
		KeyManager: b.KeyManager, KeyType: b.KeyType, GrantTypes: b.GrantTypes, Scopes: r.dropPlaceholders(b.Scopes), Settings: settings,
		RedirectURIs: callbacks,
	}, err
}

// parseProperties reads the additionalProperties of a key: an object, or in version 1 a text that holds one.
func parseProperties(raw json.RawMessage) (keymanagers.Settings, error) {
	if text, isText := access.DecodeString(raw); isText {
		raw = json.RawMessage(text)
	}
	var properties map[string]json.RawMessage
	if len(raw) > 0 && json.Unmarshal(raw, &properties) != nil {
		return nil, access.InvalidField("additionalProperties", "must be an object")
	}
	delete(properties, "client_secret_description")
	return access.ParseProperties(properties)
}

// dropPlaceholders returns the scopes without those that mean none at WSO2. It returns nil if no other remains.
func (r *DeveloperRequest) dropPlaceholders(scopes []string) (kept []string) {
	for _, name := range scopes {
		if r.View.Scope(r.Developer.Tenant, name) != nil || !isPlaceholder(name) {
			kept = append(kept, name)
		}
	}
	return kept
}

// GenerateKey creates a client for the application at a key manager, and a first token if the client can have one.
func GenerateKey(r *DeveloperRequest) error {
	input, err := new(keyBody).decode(r)
	if err != nil {
		return err
	}
	app, err := r.Applications.Get(r.View, r.Developer, r.ApplicationID)
	if err != nil {
		return err
	}
	subscriptions, err := r.Applications.ListSubscriptions(r.View, r.Developer, r.ApplicationID)
	if err != nil {
		return err
	}
	// At WSO2 the scopes are only those of the first token, so the key names them only if it would lack one.
	asked, given := input.Scopes, listSubscribedScopes(r.View, app, subscriptions)
	if !slices.ContainsFunc(asked, func(name string) bool { return !slices.Contains(given, name) }) {
		input.Scopes = nil
	}
	key, err := r.Applications.GenerateKey(r.Context, r.View, r.Developer, r.ApplicationID, input)
	if err != nil {
		return err
	}
	return r.writeKeyWith(key, r.tryFirstToken(key, asked))
}

// tryFirstToken returns nil if a new key gets no token. That must not fail the request, whose answer alone has the secret, and
// generate-token tells the reason.
func (r *DeveloperRequest) tryFirstToken(key *applications.Key, scopes []string) *tokenInfo {
	if !key.HasClient() || !slices.Contains(key.GetGrantTypes(), string(oauth.GrantClientCredentials)) {
		return nil
	}
	const wait = 4 * time.Second // what a slow key manager has left of the request
	ctx, cancel := context.WithTimeout(r.Context, wait)
	defer cancel()
	v, err := r.CurrentView(ctx)
	if err != nil {
		return nil
	}
	token, err := r.Applications.Token(ctx, v, r.Developer, r.ApplicationID, key.GetId(), applications.TokenInput{Scopes: scopes})
	if err != nil {
		return nil
	}
	return tokenInfoOf(token)
}

// MapKey ties an existing client to the application.
func MapKey(r *DeveloperRequest) error {
	in := new(keyBody)
	input, err := in.decode(r)
	if err != nil {
		return err
	}
	mapped, err := r.Applications.MapKey(r.Context, r.View, r.Developer, r.ApplicationID, input, in.ConsumerKey, seal.Secret(in.Secret))
	return r.writeKey(mapped, err)
}

// ListKeys responds with the application's keys, without their secrets.
func ListKeys(r *DeveloperRequest) error {
	keys, err := r.Applications.ListKeys(r.View, r.Developer, r.ApplicationID)
	if err != nil {
		return err
	}
	lines := []keyLine{}
	for _, k := range keys {
		lines = append(lines, keyLineOf(k))
	}
	return r.writeJSON(fasthttp.StatusOK, ListOf(lines))
}

// GetKey responds with one key, without its secret.
func GetKey(r *DeveloperRequest) error {
	k, err := r.Applications.Key(r.View, r.Developer, r.ApplicationID, r.KeyID)
	return r.writeKey(&applications.Key{ApplicationKey: k}, err)
}

// PutKey changes a key and its client.
func PutKey(r *DeveloperRequest) error {
	in := new(keyBody)
	input, err := in.decode(r)
	if err != nil {
		return err
	}
	changed, err := r.Applications.UpdateKey(r.Context, r.View, r.Developer, r.ApplicationID, r.KeyID, input)
	return r.writeKey(changed, err)
}

// RegenerateSecret replaces a key's secret and responds with the new one.
func RegenerateSecret(r *DeveloperRequest) error {
	key, err := r.Applications.RegenerateSecret(r.Context, r.View, r.Developer, r.ApplicationID, r.KeyID)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, map[string]string{"consumerKey": key.GetConsumerKey(), "consumerSecret": key.Secret.Reveal()})
}

// GenerateToken obtains a token for a key with the client credentials grant.
func GenerateToken(r *DeveloperRequest) error {
	in := new(struct {
		Scopes []string `json:"scopes"`
		Revoke string   `json:"revokeToken"`
		Grant  string   `json:"grantType"`
	})
	if err := decodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	switch {
	case in.Grant != "" && in.Grant != "CLIENT_CREDENTIALS":
		return access.InvalidField("grantType", "CLIENT_CREDENTIALS; tokens are exchanged at the token endpoint")
	case in.Revoke != "":
		return access.InvalidField("revokeToken", "revoke the token at the revocation endpoint")
	}
	asked := applications.TokenInput{Scopes: r.dropPlaceholders(in.Scopes)}
	token, err := r.Applications.Token(r.Context, r.View, r.Developer, r.ApplicationID, r.KeyID, asked)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, tokenInfoOf(token))
}

type secretLine struct {
	ID         string         `json:"secretId"`
	Value      string         `json:"secretValue,omitempty"`
	Properties map[string]any `json:"additionalProperties"`
}

func secretsOf(r *DeveloperRequest) ([]secretLine, error) {
	all, err := r.Applications.ListSecrets(r.Context, r.View, r.Developer, r.ApplicationID, r.KeyID)
	lines := []secretLine{}
	for _, s := range all {
		l := secretLine{ID: s.ID, Properties: map[string]any{}}
		if !s.ExpiresAt.IsZero() {
			l.Properties["expiresAt"] = s.ExpiresAt.Unix()
		}
		lines = append(lines, l)
	}
	return lines, err
}

// ListSecrets responds with the IDs and expiry times of a key's secrets.
func ListSecrets(r *DeveloperRequest) error {
	lines, err := secretsOf(r)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, ListOf(lines))
}

// AddSecret handles WSO2's request to add a secret to an application's OAuth client. Like WSO2, it
// rejects a third secret, because both existing secrets may be in use.
func AddSecret(r *DeveloperRequest) error {
	in := new(struct {
		ExpiresIn  uint32 `json:"expiresIn"`
		Properties struct {
			ExpiresIn uint32 `json:"expiresIn"`
		} `json:"additionalProperties"`
	})
	if err := decodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	life := time.Duration(cmp.Or(in.ExpiresIn, in.Properties.ExpiresIn)) * time.Second

	before, err := secretsOf(r)
	if err != nil {
		return err
	}
	const limit = 2
	if len(before) >= limit {
		return access.ConflictError("conflict", "", "the key has %d secrets; revoke one first", limit)
	}

	key, err := r.Applications.AddSecret(r.Context, r.View, r.Developer, r.ApplicationID, r.KeyID, life, new(clients.UntilNext))
	if err != nil {
		return err
	}
	if r.View, err = r.CurrentView(r.Context); err != nil {
		return err
	}

	after, err := secretsOf(r)
	if err != nil {
		return err
	}
	out := secretLine{Value: key.Secret.Reveal(), Properties: map[string]any{}}
	for _, s := range after {
		if !slices.ContainsFunc(before, func(b secretLine) bool { return b.ID == s.ID }) {
			out.ID = s.ID
		}
	}
	return r.writeJSON(fasthttp.StatusCreated, out)
}

// DropSecret revokes one of a key's secrets.
func DropSecret(r *DeveloperRequest) error {
	in := new(struct {
		ID        string `json:"secretId"`
		Reference string `json:"referenceId"`
	})
	if err := decodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	err := r.Applications.DropSecret(r.Context, r.View, r.Developer, r.ApplicationID, r.KeyID, cmp.Or(in.ID, in.Reference), 0)
	return httpapi.NoContentOr(r.RequestCtx, err)
}
