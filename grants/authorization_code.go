package grants

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// codeKind marks authorization codes in the table of used one-time values.
const codeKind = "code"

// CodeLifetime is the lifetime of an authorization code in seconds. RFC 6749 §4.1.2 allows at most ten
// minutes.
const CodeLifetime = 60

// codeLabel returns the label for encrypting authorization codes. It prevents a code from being decrypted in
// another tenant or as another kind of value.
func codeLabel(tenant string) string { return "authorization code\x00" + tenant }

// SealCode creates a self-contained authorization code. Nothing is stored until the code is redeemed. A later
// revocation of the client invalidates the code.
func SealCode(sealer *tokens.Sealer, v *state.View, code *state.AuthorizationCode) (string, error) {
	code.Head = v.Head()
	plain, err := proto.Marshal(code)
	if err != nil {
		return "", err
	}
	return sealer.Seal(v, codeLabel(code.GetAuthorization().GetTenant()), plain)
}

// IsCodeUsed reports whether the code of the grant with this ID has been redeemed. After the code has expired, it may say no.
func IsCodeUsed(v *state.View, tenant, grant string) (bool, error) {
	used, err := v.ConsumedValue(tenant, codeKind, grant)
	return used != nil, err
}

// authorizationCode serves grant_type=authorization_code (RFC 6749 §4.1.3, RFC 7636).
type authorizationCode struct{ sealer *tokens.Sealer }

func (authorizationCode) Type() oauth.GrantType { return oauth.GrantAuthorizationCode }

// Freshness requires the cluster's latest state, so that the current user, session and consent are checked.
func (authorizationCode) Freshness() state.Freshness { return state.Linearizable }

var errCode = oauth.InvalidGrant.With("the code is unknown, expired, used, or not this client's; start again at the authorization endpoint")

// Authorize decrypts the authorization code, validates it against the request and describes the tokens to
// issue in out. A code presented by the wrong client stays valid for its own client. A malformed or
// unexpected PKCE verifier gives invalid_request. Other errors include invalid_grant, invalid_target
// and invalid_dpop_proof.
func (g authorizationCode) Authorize(_ context.Context, in *Input, out *Decision) error {
	value := in.Form.Get("code")
	if value == "" {
		return oauth.InvalidRequest.With("code is missing")
	}

	plain, err := g.sealer.Open(in.View, codeLabel(in.Tenant.GetId()), value)
	if err != nil {
		return err
	}
	code := &state.AuthorizationCode{}
	if plain == nil || proto.Unmarshal(plain, code) != nil {
		return errCode.Because("unknown code: this tenant did not issue it")
	}

	a := code.GetAuthorization()
	// A restore (new epoch) may have lost the used codes. A recreated client with the same id is a
	// different client.
	if a.GetClientId() != in.Client.GetId() || code.GetClientCreatedAt() != in.Client.GetCreatedAt() {
		return errCode.Because("the code was issued to another client")
	}
	if code.GetEpoch() != in.View.Epoch() {
		return errCode.Because("the code is older than the last restore")
	}
	if tokens.ClientRevokedSince(in.View, in.Client, code.GetHead(), code.GetExpiresAt()-CodeLifetime) {
		return errCode.Because("the client's tokens were revoked after the code was issued")
	}

	if code.GetRedirectUri() != in.Form.Get("redirect_uri") {
		return oauth.InvalidGrant.With("redirect_uri must exactly match the authorization request, and must be omitted if that request had none")
	}
	checkable := code.GetSentTo() != "" && in.Client.GetId() != oauth.PortalClient // its URI changes with the host
	if checkable && !clients.RedirectMatches(in.Client.GetRedirectUris(), code.GetSentTo()) {
		return errCode.Because("the code went to a redirect URI that the client no longer has")
	}

	if err := verifyPKCE(code.GetChallenge(), in.Form.Get("code_verifier")); err != nil {
		return err
	}
	if code.GetChallenge() == "" && RequiresPKCE(in.Tenant, in.Client) {
		return errCode.Because("the code was issued without PKCE, which the client must use by now")
	}
	if a.GetJkt() != "" && a.GetJkt() != in.Binding.JKT {
		return oauth.InvalidDPoPProof.With("the code is bound to another DPoP key (dpop_jkt); send a proof for that key")
	}

	if out.Audience, err = narrowAudience(in, a.GetResources()); err != nil {
		return err
	}
	if out.Details, err = narrowDetails(in, a.GetDetails()); err != nil {
		return err
	}

	out.Authorization = proto.CloneOf(a)
	out.Authorization.Jkt = ""
	out.Subject = a.GetSubject()
	out.Scope = a.GetScope()
	out.Grant = a.GetGrant()
	out.Refresh = true
	out.Offline = code.GetOffline()
	out.Use = OneTime{Kind: codeKind, ID: code.GetId(), ExpiresAt: code.GetExpiresAt(), RevokeOnReuse: true}
	out.Nonce = a.GetNonce()
	out.head = code.GetHead()
	return nil
}

// verifyPKCE checks a code_verifier against an S256 code_challenge (RFC 7636 §4.6).
func verifyPKCE(challenge, verifier string) error {
	switch {
	case challenge == "" && verifier == "":
		return nil
	case challenge == "":
		return oauth.InvalidRequest.With("code_verifier was sent, but the authorization request had no code_challenge: it was removed in transit, or the client forgot it")
	case verifier == "":
		return oauth.InvalidGrant.With("code_verifier is missing")
	}
	if !IsVerifier(verifier) {
		return oauth.InvalidRequest.With("code_verifier must be 43 to 128 letters, digits and - . _ ~ + / =, in form encoding (RFC 7636 §4.1)")
	}
	sum := sha256.Sum256([]byte(verifier))
	if subtle.ConstantTimeCompare([]byte(base64.RawURLEncoding.EncodeToString(sum[:])), []byte(challenge)) != 1 {
		return oauth.InvalidGrant.With("code_verifier does not match the code_challenge")
	}
	return nil
}

// IsVerifier reports whether s is a well-formed code_verifier or plain code_challenge (RFC 7636 §4.1, §4.2). It also
// allows the characters of plain base64, which some programs send. They make a verifier no easier to guess.
func IsVerifier(s string) bool {
	return len(s) >= 43 && len(s) <= 128 && !strings.ContainsFunc(s, func(r rune) bool {
		alphanumeric := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
		return !alphanumeric && !strings.ContainsRune("-._~+/=", r)
	})
}
