package federation

import (
	"encoding/base64"
	"net/http"
	"net/url"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// authenticateClient adds the proof of Keyraft's client to a request for the provider's token endpoint.
func (l *Broker) authenticateClient(v *state.View, p *state.IdentityProvider, d *discovery, header http.Header, form url.Values) error {
	if len(p.GetPrivateKey()) > 0 {
		key, err := l.openPrivateKey(v, p)
		if err != nil {
			return err
		}
		audience := d.Token
		if p.GetAssertsToIssuer() {
			audience = p.GetIssuer()
		}
		return key.SignAssertion(form, p.GetClientId(), audience, l.cfg.Now())
	}
	if p.GetClientSecret() == "" { // a public client, or one that its certificate proves (RFC 8705 §2)
		form.Set("client_id", p.GetClientId())
		return nil
	}

	secret, err := l.openSecret(v, p, d.Token)
	if err != nil {
		return err
	}
	if secretMethodOf(p, d) == oauth.AuthSecretPost {
		form.Set("client_id", p.GetClientId())
		form.Set("client_secret", string(secret))
		return nil
	}
	pair := url.QueryEscape(p.GetClientId()) + ":" + url.QueryEscape(string(secret)) // RFC 6749 §2.3.1
	header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(pair)))
	return nil
}

// secretMethodOf returns how the client secret is sent. A provider may support both ways, and still hold each client to one.
func secretMethodOf(p *state.IdentityProvider, d *discovery) oauth.AuthMethod {
	switch {
	case p.GetAuthMethod() != "":
		return oauth.AuthMethod(p.GetAuthMethod())
	case len(d.AuthMethods) > 0 && !slices.Contains(d.AuthMethods, string(oauth.AuthSecretBasic)):
		return oauth.AuthSecretPost
	}
	return oauth.AuthSecretBasic
}

// credentialSettings names the settings to compare if a provider refuses Keyraft's client.
func credentialSettings(p *state.IdentityProvider) string {
	if len(p.GetPrivateKey()) > 0 {
		return "private key, assertion_audience"
	}
	return "secret, token_endpoint_auth_method"
}
