package clients

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// IDForLog returns the client ID that the request claims, if the tenant has that client or accepts its document. Any
// other may be a secret in the wrong place.
func (r *Request) IDForLog(v *state.View) string {
	id := r.ID
	if basic, ok := ParseBasic(r.Authorization); ok {
		id = basic.ID
	} else if id == "" && r.Assertion != "" {
		signed := Request{Assertion: r.Assertion, AssertionType: oauth.ClientAssertionJWT}
		claimed, _ := signed.assertionCredentials() // an unreadable assertion names nobody
		id = claimed.id
	}
	if len(id) > maxURLID {
		return ""
	}

	if v.Client(r.Tenant, id) != nil || IsURLID(id) && !strings.ContainsAny(id, "@?") && v.Tenant(r.Tenant).AllowsDocument(id) {
		return id
	}
	return ""
}

// explainRefusal returns errRefused with its true cause. client is nil if it is unknown. All causes are at hand
// already, so that each takes the same time.
func explainRefusal(v *state.View, tenantID string, client *state.Client, c *credentials) error {
	tenant := v.Tenant(tenantID)
	cause := FindObstacle(tenant, client)
	registered, sent := client.GetAuthMethod(), credentialOf(c.method)
	switch {
	case cause == unknownClient && c.assertion != nil && c.assertion.Claims.Issuer != c.id:
		cause = "unknown client: the assertion's sub is no client, and its iss is no trusted issuer of workloads"
	case cause == "" && credentialOf(oauth.AuthMethod(registered)) != sent:
		cause = wrongMethodCauses[[2]string{registered, sent}]
	}
	return errRefused.Because(oauth.Fixed(cmp.Or(cause, c.fault)))
}

const unknownClient = "unknown client"

// FindObstacle says why no credential would help the client, or returns "". Either record may be nil.
// The text is for oauth.Error.Because, not for the caller.
func FindObstacle(tenant *state.Tenant, client *state.Client) string {
	switch {
	case tenant == nil:
		return "unknown tenant"
	case tenant.GetDisabled():
		return "the tenant is suspended"
	case client == nil:
		return unknownClient
	case client.GetDisabled():
		return "the client is disabled"
	case client.HasDocument() && !tenant.AllowsDocument(client.GetId()):
		return "the tenant no longer accepts the client's metadata document"
	}
	return ""
}

// credentialOf says what a request with this method carries.
func credentialOf(method oauth.AuthMethod) string {
	switch method {
	case oauth.AuthSecretBasic, oauth.AuthSecretPost:
		return "a secret"
	case oauth.AuthSecretJWT:
		return "an assertion with an HMAC"
	case oauth.AuthPrivateKeyJWT:
		return "an assertion signed with a key"
	case oauth.AuthWorkloadJWT:
		return "the JWT of a trusted issuer"
	}
	return "no secret or assertion"
}

// wrongMethodCauses holds a text for each registered method and each result of credentialOf.
var wrongMethodCauses = func() map[[2]string]string {
	methods := []oauth.AuthMethod{
		oauth.AuthSecretBasic, oauth.AuthSecretPost, oauth.AuthSecretJWT, oauth.AuthPrivateKeyJWT,
		oauth.AuthWorkloadJWT, oauth.AuthTLS, oauth.AuthSelfSignedTLS, oauth.AuthNone,
	}
	causes := map[[2]string]string{}
	for _, registered := range methods {
		for _, used := range methods {
			key := [2]string{string(registered), credentialOf(used)}
			causes[key] = "wrong authentication method: the client is registered for " + key[0] + ", but sent " + key[1]
		}
	}
	return causes
}()

// explainMalformed returns errRefused with the reason why the credentials can belong to no client.
func explainMalformed(c *credentials) error {
	switch {
	case !c.malformed:
		return errRefused.Because(unknownClient)
	case c.method == oauth.AuthSecretBasic:
		return errRefused.Because("the Authorization header is not Basic with the base64 of id:secret")
	case c.method == oauth.AuthSecretPost, c.method == oauth.AuthNone:
		return errRefused.Because("the request has no client_id")
	case c.fault != "":
		return errRefused.Because(oauth.Fixed(c.fault))
	case c.assertion == nil:
		return errRefused.Because("the client assertion is malformed")
	case c.id == "":
		return errRefused.Because("the client assertion has no sub")
	}
	return errRefused.Because("iss of the client assertion is no trusted issuer of workloads")
}

// FindEmptyClaim returns the name of a registered claim that is "" in a compact JWT, which makes the JWT malformed.
// It returns "" if there is none. Programs write such a claim for a setting that was left out.
func FindEmptyClaim(jwt string) string {
	_, rest, _ := strings.Cut(jwt, ".")
	encoded, _, _ := strings.Cut(rest, ".")
	payload, err := base64.RawURLEncoding.DecodeString(encoded)
	var claims map[string]json.RawMessage
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return ""
	}
	for _, name := range []string{"iss", "sub", "aud", "jti", "client_id"} {
		if string(claims[name]) == `""` {
			return name
		}
	}
	return ""
}
