package federation

import (
	"context"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
)

// Limits on the length of names and lists in the settings of an identity provider or SAML application.
const (
	maxName  = 512 // bytes of one name
	maxNames = 100
)

// CheckProvider validates an identity provider record. ownIssuer is Keyraft's own issuer URL, which the provider
// must not use. The error is a *validation.FieldError.
func (l *Broker) CheckProvider(p *state.IdentityProvider, ownIssuer string) error {
	at := p.GetMetadataUri()
	switch {
	case !urlName(p.GetName()):
		return validation.Errorf("name", "1 to 64 letters, digits, dots, hyphens and underscores: it appears in URLs and as the prefix of user names")
	case p.GetKind() != KindOIDC && p.GetKind() != KindSAML:
		return validation.Errorf("kind", "%s or %s", KindOIDC, KindSAML)
	case p.GetIssuer() == "" || len(p.GetIssuer()) > maxName || strings.ContainsAny(p.GetIssuer(), " \t\r\n"):
		return validation.Errorf("issuer", "must be the issuer of its ID tokens, or its SAML entity id")
	case oauth.IsIssuerTemplate(p.GetIssuer()):
		return validation.Errorf("issuer", oauth.TemplateAdvice)
	case p.GetIssuer() == ownIssuer:
		return validation.Errorf("issuer", "it is this server")
	case p.GetRecheckAfter() != 0 && p.GetKind() != KindOIDC:
		return validation.Errorf("recheck_after", "only an OpenID Connect provider can be asked again")
	case len(p.GetDisplayName()) > maxName:
		return validation.Errorf("display_name", "at most %d bytes", maxName)
	}
	if err := servertls.CheckKeyID("private_key_id", p.GetPrivateKeyId()); err != nil {
		return err
	}
	if err := checkHintSettings(p); err != nil {
		return err
	}

	if p.GetKind() == KindSAML {
		switch {
		case p.GetClientId() != "" || p.GetClientSecret() != "" || p.GetScope() != "":
			return validation.Errorf("client_id", "a SAML provider uses this server's metadata, not client_id, client_secret and scope")
		case p.GetSigningAlg() != "":
			return validation.Errorf("signing_alg", "only for OpenID Connect providers; a SAML signature names its own algorithm")
		case p.GetAuthMethod() != "":
			return validation.Errorf("token_endpoint_auth_method", "only for OpenID Connect providers")
		case (at == "") == (len(p.GetMetadata()) == 0):
			return validation.Errorf("metadata", "give the provider's metadata: the document, or its https address")
		case at != "":
			if err := l.cfg.Outbound.Check(at); err != nil {
				return validation.Errorf("metadata", "%v", err)
			}
		}
		return checkNames(p)
	}

	if err := l.cfg.Outbound.Check(p.GetIssuer()); err != nil {
		return validation.Errorf("issuer", "%v", err)
	}
	switch {
	case at != "" || len(p.GetMetadata()) > 0:
		return validation.Errorf("metadata", "only for SAML providers; an OpenID Connect provider is discovered by its issuer")
	case p.GetClientId() == "" || len(p.GetClientId()) > maxName:
		return validation.Errorf("client_id", "register this server at the provider, and give the client_id that it got")
	case p.GetScope() != "" && !slices.Contains(strings.Fields(p.GetScope()), "openid"):
		return validation.Errorf("scope", "must include openid")
	case !slices.Contains([]oauth.AuthMethod{"", oauth.AuthSecretBasic, oauth.AuthSecretPost}, oauth.AuthMethod(p.GetAuthMethod())):
		return validation.Errorf("token_endpoint_auth_method", "client_secret_basic or client_secret_post; for private_key_jwt, set private_key")
	}
	if err := verify.CheckDefaultAlg(p.GetSigningAlg()); err != nil {
		return validation.Errorf("signing_alg", "%v", err)
	}
	return checkNames(p)
}

func checkNames(p *state.IdentityProvider) error {
	for _, m := range []struct {
		field string
		list  []string
	}{
		{"assertion_clients", p.GetAssertionClients()},
		{"clients", p.GetClients()}, {"subject_claim", []string{p.GetSubjectClaim()}},
		{"username_claim", []string{p.GetUsernameClaim()}}, {"roles_claim", []string{p.GetRolesClaim()}},
	} {
		if len(m.list) > maxNames || slices.ContainsFunc(m.list, func(s string) bool { return len(s) > maxName }) {
			return validation.Errorf(m.field, "at most %d names of %d bytes", maxNames, maxName)
		}
	}

	if len(p.GetRoleMapping()) > 0 && p.GetRolesClaim() == "" {
		return validation.Errorf("roles_claim", "role_mapping needs the name of the claim with the roles")
	}
	if err := checkPairs("role_mapping", p.GetRoleMapping()); err != nil {
		return err
	}
	if err := clients.CheckBoundClaims("bound_claims", p.GetBoundClaims()); err != nil {
		return err
	}

	for _, m := range p.GetClaimMapping() {
		name := m.GetLocal()
		member := name == "" || name == "preferred_username" // checkPairs refuses an empty one
		forbidden := oauth.ReservedClaim(strings.ToLower(name)) && !identity.IsMappableField(name) || !identity.CanMapClaim(name)
		if !member && forbidden {
			return validation.Errorf("claim_mapping", "%.64q can't be set by a provider; name one of email, name, given_name, family_name, phone_number, locale, preferred_username, or a claim of your own; roles come from roles_claim", name)
		}
	}
	return checkPairs("claim_mapping", p.GetClaimMapping())
}

func checkPairs(field string, all []*state.ClaimMapping) error {
	if len(all) > maxNames {
		return validation.Errorf(field, "at most %d", maxNames)
	}
	for _, m := range all {
		if m.GetRemote() == "" || m.GetLocal() == "" || max(len(m.GetRemote()), len(m.GetLocal())) > maxName {
			return validation.Errorf(field, "each entry needs remote and local, of at most %d bytes", maxName)
		}
	}
	return nil
}

func urlName(s string) bool {
	const alphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
	return len(s) <= 64 && strings.Trim(s, ".") != "" && strings.Trim(s, alphabet) == ""
}

// ReadProvider parses SAML metadata. If entity is "", it uses the document's only entity. now is in Unix
// seconds. The error is a *validation.FieldError.
func ReadProvider(metadata, entity string, now int64) (*saml.Entity, error) {
	e, err := saml.ReadMetadata([]byte(metadata), entity, now)
	if err != nil {
		return nil, validation.Errorf("metadata", "%v", err)
	}
	return e, nil
}

// isUsableConsumer reports whether assertions may be sent to an endpoint.
func isUsableConsumer(at saml.Endpoint) bool {
	return at.Binding == saml.BindingPost && !isInsecure(at)
}

func isInsecure(at saml.Endpoint) bool {
	u, err := url.Parse(at.Location)
	if err != nil || u.User != nil {
		return true
	}
	return u.Scheme != "https" && !isLoopback(u.Hostname())
}

// CheckApplication validates a SAML application record. One of its assertion consumer URLs must use https, or http
// on loopback; the others are never used. The error is a *validation.FieldError.
func (l *Broker) CheckApplication(p *state.ServiceProvider, role *saml.Role) error {
	switch first, ok := saml.FindEndpoint(role.Consumers, saml.BindingPost); {
	case !ok:
		return validation.Errorf("metadata", "it names no AssertionConsumerService for HTTP-POST, the binding used for responses")
	case !slices.ContainsFunc(role.Consumers, isUsableConsumer):
		return validation.Errorf("metadata", "its AssertionConsumerService %.200q is not an https URL", first.Location)
	case len(p.GetDisplayName()) > maxName:
		return validation.Errorf("display_name", "at most %d bytes", maxName)
	case p.GetSignedRequests() && len(role.Signing) == 0:
		return validation.Errorf("signed_requests", "its metadata has no certificate for signing")
	case p.GetEncrypt() && len(role.Encryption) == 0:
		return validation.Errorf("encrypt_assertions", "its metadata has no certificate for encryption")
	case len(p.GetRoles()) > maxNames:
		return validation.Errorf("roles", "at most %d", maxNames)
	}
	return checkPairs("claim_mapping", p.GetClaimMapping())
}

func isLoopback(host string) bool {
	address, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && address.IsLoopback()
}

func (l *Broker) fetchMetadata(ctx context.Context, p *state.IdentityProvider) (*outbound.Response, error) {
	return l.fetch(ctx, p, outbound.XML, p.GetMetadataUri(), saml.MaxMetadata)
}

// FetchEntity downloads the SAML metadata of an entity from its own or its federation's URL, without the cache.
func (l *Broker) FetchEntity(ctx context.Context, at, entity string) (string, error) {
	data, err := outbound.BodyOf(l.cfg.Outbound.GetDocument(ctx, outbound.XML, at, saml.MaxFederation, outbound.Access{}))
	if err != nil {
		return "", outbound.Explain(at, err)
	}
	return saml.ExtractEntity(data, entity)
}
