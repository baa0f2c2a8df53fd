package identity

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"

	"github.com/go-webauthn/webauthn/protocol"
	"github.com/go-webauthn/webauthn/webauthn"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

// Limits for registering a passkey or signing in with one (WebAuthn).
const (
	ceremonyLifetime = 300      // seconds between page and response
	maxCeremony      = 16 << 10 // bytes of a browser's response
	maxPasskeyName   = 64       // bytes
)

// anyKeyOrder accepts the authenticators and password managers that do not sort the keys of their CBOR maps.
var anyKeyOrder = protocol.WithResponsePolicy(protocol.ResponsePolicy{AllowNonCanonicalKeyOrder: true})

// errPasskey is the single error for a rejected passkey. It does not reveal the cause.
var errPasskey = oauth.InvalidGrant.With("the passkey was not accepted; try again, or sign in another way").ShownAs("refusal.passkey")

// errCeremony is the error for a WebAuthn ceremony that expired or began in another browser.
var errCeremony = oauth.InvalidRequest.With("this page belongs to another browser or has expired; open it again").ShownAs("refusal.other_browser")

// Ceremony holds the data that a page needs for one passkey registration or login.
type Ceremony struct {
	Options string // JSON for the browser (WebAuthn L3 §5.1.8, §5.1.9)
	Value   string // sealed, for the browser to send back
}

// ceremony is the server state of a passkey registration or login. The browser carries it encrypted.
type ceremony struct {
	Data    webauthn.SessionData `json:"d"`
	Browser string               `json:"b"`
	Ends    int64                `json:"e"` // seconds
}

// webAuthnUser adapts a user and their passkeys to the webauthn.User interface.
type webAuthnUser struct {
	user *state.User
	keys []webauthn.Credential
}

func (h *webAuthnUser) WebAuthnID() []byte                         { return []byte(h.user.GetId()) }
func (h *webAuthnUser) WebAuthnName() string                       { return h.user.GetUsername() }
func (h *webAuthnUser) WebAuthnCredentials() []webauthn.Credential { return h.keys }

func (h *webAuthnUser) WebAuthnDisplayName() string {
	return cmp.Or(h.user.GetName(), h.user.GetUsername())
}

// adoptBackupFlag keeps the library from refusing a passkey whose flag "backup eligible" has changed. Password managers change it in
// updates, and only a relying party that decides by the flag has to compare it (WebAuthn L3 §7.2).
func (h *webAuthnUser) adoptBackupFlag(answer *protocol.ParsedCredentialAssertionData) {
	for i := range h.keys {
		h.keys[i].Flags.BackupEligible = answer.Response.AuthenticatorData.Flags.HasBackupEligible()
	}
}

func (f *Factors) loadWebAuthnUser(v *state.View, user *state.User) (*webAuthnUser, error) {
	have, err := f.ListEnrolled(v, user)
	if err != nil {
		return nil, err
	}
	h := &webAuthnUser{user: user}
	for _, c := range have.Passkeys {
		var key webauthn.Credential
		if err := json.Unmarshal(c.GetPublic(), &key); err != nil {
			return nil, fmt.Errorf("passkey of user %q: %w", user.GetId(), err)
		}
		h.keys = append(h.keys, key)
	}
	return h, nil
}

// relyingParty returns the WebAuthn relying party for the host and origin of the tenant's issuer. It returns nil if browsers offer
// no passkeys there: at an IP address, or without TLS, except at localhost.
func (f *Factors) relyingParty(v *state.View, tenant string) (*webauthn.WebAuthn, error) {
	issuer, err := f.cfg.Issuer(v, tenant)
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(oauth.Origin(issuer))
	if err != nil {
		return nil, nil
	}

	party, err := webauthn.New(&webauthn.Config{
		RPID: u.Hostname(), RPDisplayName: u.Hostname(), RPOrigins: []string{u.Scheme + "://" + u.Host},
		AttestationPreference: protocol.PreferNoAttestation,
		AuthenticatorSelection: protocol.AuthenticatorSelection{
			ResidentKey: protocol.ResidentKeyRequirementPreferred, UserVerification: protocol.VerificationPreferred,
		},
	})
	if err != nil { // only the origin can be wrong
		return nil, nil
	}
	return party, nil
}

func registrationLabel(user *state.User) string {
	return "passkey registration\x00" + user.GetTenant() + "\x00" + user.GetId()
}

// loginLabel returns the encryption label that binds a passkey login's state to a tenant and user. user is ""
// if any user may sign in.
func loginLabel(tenant, user string) string { return "passkey login\x00" + tenant + "\x00" + user }

func (f *Factors) sealCeremony(v *state.View, label, browser string, options any, data *webauthn.SessionData) (*Ceremony, error) {
	asked, err := json.Marshal(options)
	if err != nil {
		return nil, err
	}
	plain, err := json.Marshal(&ceremony{*data, browser, f.clusterNow(v).Unix() + ceremonyLifetime})
	if err != nil {
		return nil, err
	}
	value, err := f.cfg.Seal(v, label, plain)
	return &Ceremony{string(asked), value}, err
}

func (f *Factors) openCeremony(v *state.View, label, browser, value string) (*ceremony, error) {
	plain, err := f.cfg.Open(v, label, value)
	if err != nil {
		return nil, err
	}
	c := &ceremony{}
	if json.Unmarshal(plain, c) != nil || c.Browser != browser || c.Ends <= f.clusterNow(v).Unix() {
		return nil, errCeremony
	}
	return c, nil
}

// BeginRegistration starts registering a passkey for user. browser is the hash of a cookie; only a browser
// with that cookie can finish. It returns nil if the host name of the tenant's issuer cannot use passkeys.
func (f *Factors) BeginRegistration(v *state.View, user *state.User, browser string) (*Ceremony, error) {
	party, err := f.relyingParty(v, user.GetTenant())
	if err != nil || party == nil {
		return nil, err
	}
	h, err := f.loadWebAuthnUser(v, user)
	if err != nil {
		return nil, err
	}
	options, data, err := party.BeginRegistration(h)
	if err != nil {
		return nil, fmt.Errorf("ask for a passkey: %w", err)
	}
	return f.sealCeremony(v, registrationLabel(user), browser, options.Response, data)
}

// Register verifies the browser's WebAuthn response and stores the passkey under name. value is the
// single-use encrypted state from BeginRegistration, and browser must be the same as in that call. If `first`
// is true, the passkey must be the user's first second factor, or the error is command.Stale. Other
// errors: oauth.InvalidGrant for an invalid response or another user's passkey, oauth.InvalidRequest for a
// different browser, *validation.FieldError for an invalid name.
func (f *Factors) Register(
	ctx context.Context, v *state.View, user *state.User, browser, value, response, name string, first bool,
) (mark []byte, err error) {
	if len(name) > maxPasskeyName || !isPlainText(name) {
		return nil, validation.Errorf("name", "at most %d bytes without control characters", maxPasskeyName)
	}

	c, err := f.openCeremony(v, registrationLabel(user), browser, value)
	if err != nil {
		return nil, err
	}
	party, err := f.relyingParty(v, user.GetTenant())
	if err != nil {
		return nil, err
	}
	h, err := f.loadWebAuthnUser(v, user)
	if err != nil {
		return nil, err
	}

	if party == nil || len(response) > maxCeremony {
		return nil, errPasskey.Because("the passkey's response is too long, or the issuer allows no passkeys")
	}
	parsed, err := protocol.ParseCredentialCreationResponseBytes([]byte(response), anyKeyOrder)
	if err != nil {
		return nil, errPasskey.Because("the passkey's response is malformed")
	}
	key, err := party.CreateCredential(h, c.Data, parsed)
	if err != nil {
		return nil, errPasskey.Becausef("the passkey does not verify: %s", err)
	}

	key.Attestation = webauthn.CredentialAttestation{} // attestation was not requested
	public, err := json.Marshal(key)
	if err != nil {
		return nil, err
	}
	err = f.put(ctx, &command.PutCredential{
		Credential: &state.Credential{
			Tenant: user.GetTenant(), User: user.GetId(), Id: passkeyID(key.ID), Kind: state.KindPasskey, Name: name,
			Public: public, Counter: uint64(key.Authenticator.SignCount),
		},
		Challenge: c.Data.Challenge, ChallengeEndsAt: c.Ends + 1, First: first,
	})
	for _, reject := range []command.Reject{command.Conflict, command.Exists, command.AlreadyUsed, command.AlreadyExpired, command.Invalid} {
		if errors.Is(err, reject) {
			return nil, errPasskey.Becausef("the passkey cannot be stored: %s", reject)
		}
	}
	return MarkOf(passkeyID(key.ID)), err
}

// passkeyID returns the record ID for a WebAuthn credential ID. That may have 1,023 bytes, too many for a key, so it is hashed.
func passkeyID(raw []byte) string {
	hash := sha256.Sum256(raw)
	return base64.RawURLEncoding.EncodeToString(hash[:])
}

// BeginLogin starts a WebAuthn login with a discoverable passkey and requires user verification. It sends no
// credential list, so it reveals nothing about accounts. The login is bound to the given browser. It
// returns nil if the issuer's host cannot be a WebAuthn relying party.
func (f *Factors) BeginLogin(v *state.View, tenant, browser string) (*Ceremony, error) {
	party, err := f.relyingParty(v, tenant)
	if err != nil || party == nil {
		return nil, err
	}
	options, data, err := party.BeginDiscoverableLogin(webauthn.WithUserVerification(protocol.VerificationRequired))
	if err != nil {
		return nil, fmt.Errorf("ask for a passkey: %w", err)
	}
	return f.sealCeremony(v, loginLabel(tenant, ""), browser, options.Response, data)
}

// FinishLogin completes a passkey login, which counts as two factors, and returns the user. response is the
// WebAuthn response. value is the single-use encrypted state from BeginLogin, and browser must identify the
// browser that got it. Errors: invalid_grant for a rejected passkey, invalid_request for a wrong browser.
func (f *Factors) FinishLogin(
	ctx context.Context, v *state.View, tenant, browser, value, response string,
) (_ *state.User, mark []byte, err error) {
	c, err := f.openCeremony(v, loginLabel(tenant, ""), browser, value)
	if err != nil {
		return nil, nil, err
	}
	party, err := f.relyingParty(v, tenant)
	if err != nil {
		return nil, nil, err
	}
	parsed, err := parseAssertion(party, response)
	if err != nil {
		return nil, nil, err
	}

	var internalErr error // an internal error, kept apart from the library's errors
	found, key, err := party.ValidatePasskeyLogin(func(rawID, handle []byte) (webauthn.User, error) {
		var h *webAuthnUser
		if h, internalErr = f.passkeyOwner(v, tenant, rawID); internalErr != nil {
			return nil, internalErr
		}
		if h == nil || h.user.GetId() != string(handle) {
			return nil, errPasskey
		}
		h.adoptBackupFlag(parsed)
		return h, nil
	}, c.Data, parsed)
	if internalErr != nil {
		return nil, nil, internalErr
	}
	if err != nil {
		return nil, nil, errPasskey.Becausef("the passkey does not verify: %s", err)
	}

	user := found.(*webAuthnUser).user
	if NeedsExternalLogin(v, user) {
		return nil, nil, errPasskey.Because("the user must sign in at the identity provider")
	}
	if user, err = f.cfg.Users.RefreshUser(ctx, v, user); err != nil {
		return nil, nil, err
	}
	if user.GetDisabled() {
		return nil, nil, errPasskey.Because("the user is disabled")
	}
	return user, MarkOf(passkeyID(key.ID)), f.usePasskey(ctx, user, key, c)
}

// passkeyOwner returns the owner of a passkey, or nil if the passkey is unknown.
func (f *Factors) passkeyOwner(v *state.View, tenant string, rawID []byte) (*webAuthnUser, error) {
	id, err := v.UserByPasskey(tenant, passkeyID(rawID))
	if id == "" {
		return nil, err
	}
	user, err := v.User(tenant, id)
	if user == nil {
		return nil, err
	}
	return f.loadWebAuthnUser(v, user)
}

// parseAssertion parses the browser's WebAuthn response to a passkey login. It always fails if party, the
// WebAuthn relying party, is nil.
func parseAssertion(party *webauthn.WebAuthn, response string) (*protocol.ParsedCredentialAssertionData, error) {
	if party == nil || len(response) > maxCeremony {
		return nil, errPasskey.Because("the passkey's response is too long, or the issuer allows no passkeys")
	}
	parsed, err := protocol.ParseCredentialRequestResponseBytes([]byte(response), anyKeyOrder)
	if err != nil {
		return nil, errPasskey.Because("the passkey's response is malformed")
	}
	return parsed, nil
}

// BeginFactor starts a passkey check as the user's second factor. browser is the ID of the only browser that
// may complete the check. It returns nil if the user has no passkey.
func (f *Factors) BeginFactor(v *state.View, user *state.User, browser string) (*Ceremony, error) {
	party, err := f.relyingParty(v, user.GetTenant())
	if err != nil || party == nil {
		return nil, err
	}
	h, err := f.loadWebAuthnUser(v, user)
	if err != nil || len(h.keys) == 0 {
		return nil, err
	}
	options, data, err := party.BeginLogin(h)
	if err != nil {
		return nil, fmt.Errorf("ask for a passkey: %w", err)
	}
	return f.sealCeremony(v, loginLabel(user.GetTenant(), user.GetId()), browser, options.Response, data)
}

// CheckPasskey verifies a passkey as the user's second factor. response is the browser's WebAuthn response.
// value is the single-use encrypted state from BeginFactor, and browser is the browser ID that was passed to
// it. The error is invalid_grant for a rejected passkey, and invalid_request for another browser's state.
func (f *Factors) CheckPasskey(
	ctx context.Context, v *state.View, user *state.User, browser, value, response string,
) (mark []byte, err error) {
	c, err := f.openCeremony(v, loginLabel(user.GetTenant(), user.GetId()), browser, value)
	if err != nil {
		return nil, err
	}
	party, err := f.relyingParty(v, user.GetTenant())
	if err != nil {
		return nil, err
	}
	parsed, err := parseAssertion(party, response)
	if err != nil {
		return nil, err
	}
	h, err := f.loadWebAuthnUser(v, user)
	if err != nil {
		return nil, err
	}
	h.adoptBackupFlag(parsed)
	key, err := party.ValidateLogin(h, c.Data, parsed)
	if err != nil {
		return nil, errPasskey.Becausef("the passkey does not verify: %s", err)
	}
	return MarkOf(passkeyID(key.ID)), f.usePasskey(ctx, user, key, c)
}

// usePasskey consumes the challenge and stores the new signature counter. It rejects a counter that went
// backwards, which indicates a cloned key (WebAuthn L2 §7.2 step 21).
func (f *Factors) usePasskey(ctx context.Context, user *state.User, key *webauthn.Credential, c *ceremony) error {
	if key.Authenticator.CloneWarning {
		return errPasskey.Because("the passkey's counter went backwards, so it may be a clone")
	}
	public, err := json.Marshal(key)
	if err != nil {
		return err
	}
	err = f.useCredential(ctx, &command.UseCredential{
		Tenant: user.GetTenant(), User: user.GetId(), Id: passkeyID(key.ID), Counter: uint64(key.Authenticator.SignCount),
		Public: public, Challenge: c.Data.Challenge, ChallengeEndsAt: c.Ends + 1,
	})
	if errors.Is(err, oauth.InvalidGrant) {
		return errPasskey.Because("the passkey's challenge was used before or has expired")
	}
	return err
}

// SupportsPasskeys reports whether the host of the tenant's issuer can use passkeys.
func (f *Factors) SupportsPasskeys(v *state.View, tenant string) (bool, error) {
	party, err := f.relyingParty(v, tenant)
	return party != nil, err
}
