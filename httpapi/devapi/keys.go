package devapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/check"
)

func (a *api) keyEndpoints() []endpoint {
	wait := []string{"wait", "timeout"}
	return []endpoint{
		{method: "GET", path: keysPath, cost: httpapi.Cheap, joinsDryRun: true, serve: a.listKeys},
		{method: "POST", path: keysPath, callsKeyManager: true, joinsDryRun: true, serve: a.generateKey},
		{method: "POST", path: keysPath + "/preview", onlyReads: true, counts: noWrite, serve: a.previewKey},
		{method: "POST", path: applicationPath + "/map-keys", callsKeyManager: true, joinsDryRun: true, imported: true, serve: a.mapKeys},
		{method: "GET", path: keyPath, cost: httpapi.Cheap, serve: a.getKey},
		{method: "PUT", path: keyPath, callsKeyManager: true, canBeTried: true, serve: a.putKey},
		{method: "DELETE", path: keyPath, callsKeyManager: true, canBeTried: true, serve: a.deleteKey},
		{
			method: "POST", path: keyPath + "/regenerate-secret", query: wait, callsKeyManager: true, waitsForGateways: true,
			counts: ending, serve: a.regenerateSecret,
		},
		{method: "POST", path: keyPath + "/revoke", query: wait, waitsForGateways: true, counts: ending, serve: a.revokeTokens},
		{method: "POST", path: keyPath + "/end-leaked-secret", query: wait, waitsForGateways: true, counts: ending, serve: a.endLeakedSecret},
		{method: "POST", path: keyPath + "/prepare", callsKeyManager: true, serve: a.prepareKey},
		{method: "POST", path: keyPath + "/clean-up", callsKeyManager: true, counts: ending, serve: a.cleanUp},
		{method: "POST", path: keyPath + "/token", callsKeyManager: true, serve: a.issueToken},
		{method: "GET", path: keyPath + "/secrets", callsKeyManager: true, cost: httpapi.Cheap, serve: a.listSecrets},
		{method: "POST", path: keyPath + "/secrets", callsKeyManager: true, canBeTried: true, serve: a.addSecret},
		{method: "DELETE", path: keyPath + "/secrets/{secret}", query: []string{"keep"}, callsKeyManager: true, serve: a.dropSecret},
	}
}

// keyBody is the request that creates or updates an application key (a client at a key manager).
type keyBody struct {
	KeyManager   string                     `json:"key_manager"`
	KeyType      string                     `json:"key_type"`
	GrantTypes   []string                   `json:"grant_types"`
	RedirectURIs []string                   `json:"redirect_uris"`
	Scopes       []string                   `json:"scopes"`
	Properties   map[string]json.RawMessage `json:"additional_properties"`
}

func (b *keyBody) toInput() (*applications.KeyInput, error) {
	settings, err := access.ParseProperties(b.Properties)
	return &applications.KeyInput{
		KeyManager: b.KeyManager, KeyType: b.KeyType, GrantTypes: b.GrantTypes, Scopes: b.Scopes, Settings: settings,
		RedirectURIs: b.RedirectURIs,
	}, err
}

// keyLine is the JSON form of an application key in responses.
type keyLine struct {
	ID              string         `json:"id"`
	KeyManager      string         `json:"key_manager"`
	KeyType         string         `json:"key_type"`
	State           string         `json:"state"`          // created, pending, failed
	Step            string         `json:"step,omitempty"` // that is pending or has failed
	Error           string         `json:"error,omitempty"`
	Mapped          bool           `json:"mapped"`            // the client existed before the key
	Managed         bool           `json:"managed,omitempty"` // developers may change the mapped client
	ConsumerKey     string         `json:"consumer_key,omitempty"`
	ConsumerSecret  string         `json:"consumer_secret,omitempty"`
	SecretExpiresAt int64          `json:"consumer_secret_expires_at,omitempty"` // Unix seconds; omitted if the secret never expires
	SecretWaiting   bool           `json:"new_secret_waiting,omitempty"`         // the key manager has made a secret that nobody has seen
	GrantTypes      []string       `json:"grant_types"`
	RedirectURIs    []string       `json:"redirect_uris"`
	Scopes          []string       `json:"scopes"`
	Properties      map[string]any `json:"additional_properties"`
	CreatedAt       int64          `json:"created_at"`
	UpdatedAt       int64          `json:"updated_at"`
	Warnings        []string       `json:"warnings,omitempty"`

	// What its client has by the subscriptions of its application, and what it lacks for them at another server.
	SubscribedScopes []string `json:"subscribed_scopes,omitempty"`
	MissingScopes    []string `json:"missing_scopes,omitempty"`
	MissingAudiences []string `json:"missing_audiences,omitempty"`
	UnconfirmedAPIs  []string `json:"unconfirmed_apis,omitempty"`
	NotReady         string   `json:"not_ready,omitempty"` // why, and what to do

	OnlyAdminDeletes bool `json:"only_admin_deletes,omitempty"`

	Revocation *keyRevocation `json:"revocation,omitempty"` // after a leak
}

func (a *api) lineOf(r *request, key *applications.Key) keyLine {
	k, notices := key.ApplicationKey, a.Applications.NoticesOf(r.view, key)
	expiry := k.GetSecretExpiresAt()
	// An administrator can change the secret at the client itself.
	client := r.view.Client(k.GetTenant(), k.GetConsumerKey())
	if k.GetKeyManagerId() == 0 && client.GetApplication() == k.GetApplication() {
		expiry = clients.SecretExpiry(client)
	}
	return keyLine{
		ID: k.GetId(), KeyManager: k.GetKeyManager(), KeyType: k.GetKeyType(), State: k.GetState(), Step: k.GetStep(),
		Error: k.GetError(), Mapped: k.GetMapped(), Managed: k.GetManaged(), SecretExpiresAt: expiry,
		GrantTypes: access.NonNil(k.GetGrantTypes()), RedirectURIs: access.NonNil(k.GetRedirectUris()),
		Scopes: access.NonNil(k.GetScopes()), Properties: access.PropertiesOf(k), ConsumerKey: access.ConsumerKeyOf(k),
		CreatedAt: k.GetCreatedAt() / 1000, UpdatedAt: k.GetUpdatedAt() / 1000,
		SecretWaiting: notices.SecretWaiting, Warnings: notices.Warnings, SubscribedScopes: notices.SubscribedScopes,
		MissingScopes: notices.Missing.Scopes, MissingAudiences: notices.Missing.Audiences,
		UnconfirmedAPIs: notices.Missing.UnconfirmedAPIs, NotReady: notices.Missing.Reason,
		OnlyAdminDeletes: applications.NeedsAdminToDeleteKey(r.view, r.developer, k),
	}
}

// writeKey responds with an application key (an OAuth client), including its secret if this request created
// one. It uses status 202 instead if the authorization server has not finished creating or changing the
// client.
func (a *api) writeKey(r *request, status int, k *applications.Key) error {
	l := a.lineOf(r, k)
	l.Revocation = r.revocation
	l.ConsumerSecret = k.Secret.Reveal()
	if l.ConsumerSecret != "" { // the request's view still has the secret before it
		l.SecretExpiresAt = k.GetSecretExpiresAt()
	}
	if l.State == state.KeyPending {
		status = fasthttp.StatusAccepted
		r.Response.Header.Set(fasthttp.HeaderRetryAfter, "5")
	}
	return r.writeJSON(status, l)
}

func (a *api) listKeys(r *request) error {
	found, err := a.Applications.ListKeys(r.view, r.developer, r.applicationID())
	if err != nil {
		return err
	}
	p := access.Page[keyLine]{Items: []keyLine{}}
	for _, k := range found {
		p.Items = append(p.Items, a.lineOf(r, &applications.Key{ApplicationKey: k}))
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

func (r *request) decodeKeyInput() (*applications.KeyInput, error) {
	body := new(keyBody)
	if err := httpapi.DecodeJSON(r.RequestCtx, body); err != nil {
		return nil, err
	}
	return body.toInput()
}

func (a *api) generateKey(r *request) error {
	in, err := r.decodeKeyInput()
	if err != nil {
		return err
	}
	key, err := a.Applications.GenerateKey(r.ctx, r.view, r.developer, r.applicationID(), in)
	if err != nil {
		return err
	}
	r.Response.Header.Set(fasthttp.HeaderLocation, r.tenantURLPath(Path+"/"+r.applicationID()+"/keys/"+key.GetId()))
	return a.writeKey(r, fasthttp.StatusCreated, key)
}

// previewKey validates a request to create an application key (an OAuth client for an application). It
// responds with the findings and creates nothing.
func (a *api) previewKey(r *request) error {
	in, err := r.decodeKeyInput()
	if err != nil {
		return err
	}
	found, err := a.Applications.PreviewKey(r.ctx, r.view, r.developer, r.applicationID(), in)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, found)
}

func (a *api) mapKeys(r *request) error {
	in := new(struct {
		KeyManager     string `json:"key_manager"`
		KeyType        string `json:"key_type"`
		ConsumerKey    string `json:"consumer_key"`
		ConsumerSecret string `json:"consumer_secret"`
		Managed        bool   `json:"managed"` // lets developers change the client; only administrators may set it
	})
	if err := httpapi.DecodeJSON(r.RequestCtx, in); err != nil {
		return err
	}
	mapped, err := a.Applications.MapKey(r.ctx, r.view, r.developer, r.applicationID(),
		&applications.KeyInput{KeyManager: in.KeyManager, KeyType: in.KeyType, Managed: in.Managed},
		in.ConsumerKey, seal.Secret(in.ConsumerSecret))
	if err != nil {
		return err
	}
	r.Response.Header.Set(fasthttp.HeaderLocation, r.tenantURLPath(Path+"/"+r.applicationID()+"/keys/"+mapped.GetId()))
	return a.writeKey(r, fasthttp.StatusCreated, mapped)
}

func (r *request) keyID() string { return httpapi.PathParam(r.RequestCtx, "key") }

func (a *api) getKey(r *request) error {
	k, err := a.Applications.Key(r.view, r.developer, r.applicationID(), r.keyID())
	if err != nil {
		return err
	}
	r.Response.Header.Set(fasthttp.HeaderETag, access.EntityTag(k.GetGeneration()))
	return r.writeJSON(fasthttp.StatusOK, a.lineOf(r, &applications.Key{ApplicationKey: k}))
}

func (a *api) putKey(r *request) error {
	current, err := a.Applications.Key(r.view, r.developer, r.applicationID(), r.keyID())
	if err != nil {
		return err
	}
	// UpdateKey locks this very version. A key manager cannot replay a change, so a repeat must name the present one too.
	if _, err := access.IfMatch(r.RequestCtx, current.GetGeneration(), false); err != nil {
		return err
	}
	if err := access.DropReadOnly(r.RequestCtx, a.lineOf(r, &applications.Key{ApplicationKey: current}), keyBody{}); err != nil {
		return err
	}
	in, err := r.decodeKeyInput()
	if err != nil {
		return err
	}
	changesManager := in.KeyManager != "" && in.KeyManager != current.GetKeyManager()
	changesType := in.KeyType != "" && in.KeyType != current.GetKeyType()
	if changesManager || changesType {
		return access.InvalidField("key_manager", "the key manager and type of a key cannot be changed; create another key")
	}
	changed, err := a.Applications.UpdateKey(r.ctx, r.view, r.developer, r.applicationID(), r.keyID(), in)
	if err != nil {
		return err
	}
	return a.writeKey(r, fasthttp.StatusOK, changed)
}

// writeRemoved responds to the deletion of an application's OAuth client. It sends 204, or 202 with the pending
// change if the external authorization server has not deleted the client yet.
func (a *api) writeRemoved(r *request, pending *state.PendingChange) error {
	if pending == nil {
		r.SetStatusCode(fasthttp.StatusNoContent)
		return nil
	}
	manager := pending.GetKey().GetKeyManager()
	detail := fmt.Sprintf("the key is deleted and its tokens are rejected; its client may still exist at the key manager %q, so this server keeps trying to delete it", manager)
	warnings := []string{detail}
	if pending.GetError() != "" {
		warnings = append(warnings, pending.GetError())
	}
	return r.writeJSON(fasthttp.StatusAccepted, map[string]any{
		"id": pending.GetKeyId(), "state": "pending", "step": "delete", "key_manager": manager,
		"client_name": pending.GetKey().GetClientName(), "consumer_key": pending.GetKey().GetConsumerKey(), "error": pending.GetError(),
		"detail": detail, "warnings": warnings,
	})
}

func (a *api) deleteKey(r *request) error {
	pending, err := a.Applications.DeleteKey(r.ctx, r.view, r.developer, r.applicationID(), r.keyID())
	if err != nil {
		return err
	}
	return a.writeRemoved(r, pending)
}

func (a *api) prepareKey(r *request) error {
	key, err := a.Applications.PrepareKey(r.ctx, r.view, r.developer, r.applicationID(), r.keyID())
	if err != nil {
		return err
	}
	return a.writeKey(r, fasthttp.StatusOK, key)
}

func (a *api) cleanUp(r *request) error {
	pending, err := a.Applications.CleanUp(r.ctx, r.view, r.developer, r.applicationID(), r.keyID())
	if err != nil {
		return err
	}
	return a.writeRemoved(r, pending)
}

// regenerateSecret also revokes the key's tokens if the old secret has leaked. It does so afterwards, so that the thief
// gets no new one in between.
func (a *api) regenerateSecret(r *request) error {
	var in struct {
		Leaked bool `json:"leaked"`
	}
	if body := bytes.TrimSpace(r.PostBody()); len(body) > 0 && string(body) != "null" {
		if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
			return err
		}
	}
	if in.Leaked {
		httpapi.WarnOnError(r.RequestCtx, "the leaked secret and its tokens may still work")
	}
	timeout, err := access.ReceiptTimeout(r.query)
	if err != nil {
		return err
	}

	if !in.Leaked {
		key, err := a.Applications.RegenerateSecret(r.ctx, r.view, r.developer, r.applicationID(), r.keyID())
		if err != nil {
			return err
		}
		return a.writeKey(r, fasthttp.StatusOK, key)
	}

	key, hasEnded, err := a.Applications.ReplaceLeakedSecret(r.ctx, r.view, r.developer, r.applicationID(), r.keyID())
	if refusal, ok := errors.AsType[*applications.Refused](err); ok && refusal.Code == applications.CodeNotSupported {
		if _, err := a.revokeKey(r, 0); err == nil {
			httpapi.WarnOnError(r.RequestCtx, "its tokens so far are revoked, but the leaked secret gets new ones until you delete the key")
		}
	}
	if err != nil {
		return err
	}

	if r.revocation, err = a.revokeKey(r, timeout); err != nil { // the new secret must not get lost
		r.revocation = &keyRevocation{Error: "the secret is new, but the tokens are not revoked; revoke them now"}
	} else if key.Secret == "" {
		r.revocation.Error = "the key manager has not answered yet, so the old secret may still get tokens; revoke them again afterwards"
	} else if !hasEnded {
		r.revocation.Error = "the key manager has not been seen to refuse the old secret; make sure there that it has ended, and revoke the tokens again"
	}
	if r.revocation.Error != "" && r.revocation.receipt != nil {
		r.revocation.Complete = false
	}
	return a.writeKey(r, fasthttp.StatusOK, key)
}

// keyRevocation says what revoking a key's tokens has done.
type keyRevocation struct {
	access.ExternalRevocations
	*receipt
	Error string `json:"error,omitempty"`

	CurrentSecretCreatedAt int64 `json:"current_secret_created_at,omitempty"` // only after the end of a leaked secret
}

func (a *api) revokeTokens(r *request) error {
	timeout, err := access.ReceiptTimeout(r.query)
	if err != nil {
		return err
	}
	done, err := a.revokeKey(r, timeout)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, done)
}

func (a *api) endLeakedSecret(r *request) error {
	timeout, err := access.ReceiptTimeout(r.query)
	if err != nil {
		return err
	}
	start := time.Now()
	result, err := a.Applications.EndLeakedSecrets(r.ctx, r.view, r.developer, r.applicationID(), r.keyID())
	if err != nil {
		return err
	}

	done := new(keyRevocation)
	if secrets, _ := a.Applications.ListSecrets(r.ctx, r.view, r.developer, r.applicationID(), r.keyID()); len(secrets) > 0 {
		done.CurrentSecretCreatedAt = secrets[0].CreatedAt.Unix() // the old one has ended, even if this cannot be read
	}
	if timeout != 0 {
		done.receipt = a.awaitReceipt(r, result, start, timeout)
	}
	return r.writeJSON(fasthttp.StatusOK, done)
}

// revokeKey revokes the tokens of the key in the path, and waits up to timeout for a receipt. 0 leaves that out.
func (a *api) revokeKey(r *request, timeout time.Duration) (*keyRevocation, error) {
	start := time.Now()
	result, external, err := a.Applications.RevokeTokens(r.ctx, r.view, r.developer, r.applicationID(), r.keyID())
	if err != nil {
		return nil, err
	}
	done := &keyRevocation{ExternalRevocations: access.DescribeExternalRevocations(external)}
	if timeout != 0 {
		done.receipt = a.awaitReceipt(r, result, start, timeout)
		done.Complete = done.Complete && len(done.NotEnded) == 0
	}
	return done, nil
}

func (a *api) issueToken(r *request) error {
	var in applications.TokenInput
	if len(r.PostBody()) > 0 {
		if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
			return err
		}
	}
	token, err := a.Applications.Token(r.ctx, r.view, r.developer, r.applicationID(), r.keyID(), in)
	if err != nil {
		return err
	}
	verdict := a.judgeToken(r, token)
	return r.writeJSON(fasthttp.StatusOK, struct {
		AccessToken string         `json:"access_token"`
		Type        string         `json:"token_type"`
		ExpiresIn   int64          `json:"expires_in,omitempty"`
		Scope       string         `json:"scope,omitempty"`
		Gateway     *check.Verdict `json:"gateway,omitempty"`
	}{token.AccessToken.Reveal(), token.Type, int64(token.ExpiresIn.Seconds()), token.Scope, verdict})
}

// judgeToken returns whether a gateway would take a test token of another key manager. It returns nil for Keyraft's
// own tokens, and if this node cannot tell.
func (a *api) judgeToken(r *request, token keymanagers.Token) *check.Verdict {
	k, err := a.Applications.Key(r.view, r.developer, r.applicationID(), r.keyID())
	if err != nil || k.GetKeyManagerId() == 0 || a.Judge == nil {
		return nil
	}
	m, _ := a.Registry.Get(r.view, k.GetTenant(), k.GetKeyManager())
	verdict, err := a.Judge(r.ctx, r.view, k.GetTenant(), m, token.AccessToken.Reveal(), nil)
	if err != nil {
		return nil
	}
	return &verdict
}

type secretLine struct {
	ID        string `json:"id"`
	CreatedAt int64  `json:"created_at"`
	ExpiresAt int64  `json:"expires_at,omitempty"` // omitted if the secret never expires
}

func (a *api) listSecrets(r *request) error {
	all, err := a.Applications.ListSecrets(r.ctx, r.view, r.developer, r.applicationID(), r.keyID())
	if err != nil {
		return err
	}
	p := access.Page[secretLine]{Items: []secretLine{}}
	for _, s := range all {
		l := secretLine{ID: s.ID, CreatedAt: s.CreatedAt.Unix()}
		if !s.ExpiresAt.IsZero() {
			l.ExpiresAt = s.ExpiresAt.Unix()
		}
		p.Items = append(p.Items, l)
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

func (a *api) addSecret(r *request) error {
	in := new(struct {
		ExpiresIn uint32           `json:"expires_in"` // seconds; 0: never
		Keep      *clients.Seconds `json:"keep"`       // for the previous secret; nil: clients.DefaultKeep
	})
	if len(r.PostBody()) > 0 {
		if err := httpapi.DecodeJSON(r.RequestCtx, in); err != nil {
			return err
		}
	}
	keep, err := checkKeep(in.Keep)
	if err != nil {
		return err
	}
	life := time.Duration(in.ExpiresIn) * time.Second
	key, err := a.Applications.AddSecret(r.ctx, r.view, r.developer, r.applicationID(), r.keyID(), life, keep)
	if err != nil {
		return err
	}

	if keep == nil {
		end := time.UnixMilli(key.GetSecretReplacedAt()).Add(clients.DefaultKeep).UTC().Format(time.RFC3339)
		key.Warnings = append(key.Warnings, "the previous secret stops working at "+end+" at the latest; deploy the new one before then")
	}
	return a.writeKey(r, fasthttp.StatusCreated, key)
}

// checkKeep returns for how long a previous secret stays valid, or nil for nil.
func checkKeep(seconds *clients.Seconds) (keep *time.Duration, err error) {
	const longest = 100 * 366 * 24 * 3600
	switch {
	case seconds == nil:
	case *seconds < 0 || *seconds > longest:
		err = validation.Errorf("keep", `a duration is needed, in seconds or such as "10m"`)
	default:
		keep = new(time.Duration(*seconds) * time.Second)
	}
	return keep, err
}

func (a *api) dropSecret(r *request) error {
	var seconds clients.Seconds
	if r.query.Has("keep") {
		_ = seconds.UnmarshalJSON(access.QuoteJSON(r.query.Get("keep"))) // it leaves an error to checkKeep
	}
	keep, err := checkKeep(&seconds)
	if err != nil {
		return err
	}
	secretID := httpapi.PathParam(r.RequestCtx, "secret")
	err = a.Applications.DropSecret(r.ctx, r.view, r.developer, r.applicationID(), r.keyID(), secretID, *keep)
	return httpapi.NoContentOr(r.RequestCtx, err)
}
