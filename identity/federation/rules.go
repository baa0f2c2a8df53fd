package federation

import (
	"context"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/l10n"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/oauth"
)

// FieldError names an invalid field in the settings of an identity provider or SAML application, and gives
// the reason.
type FieldError struct {
	Field  string
	Detail l10n.Text
}

func (e *FieldError) Error() string { return e.Message().String() }

// Message returns the error text in translatable form.
func (e *FieldError) Message() l10n.Text { return l10n.Format("%s: %s", e.Field, e.Detail) }

func fieldErrorf(field, format string, args ...any) error {
	return &FieldError{field, l10n.Format(format, args...)}
}

// Limits on the length of names and lists in the settings of an identity provider or SAML application.
const (
	maxName  = 512 // bytes of one name
	maxNames = 100
)

// CheckProvider validates an identity provider record. own is Keyraft's own issuer URL, which the provider
// must not use. The error is a *FieldError.
func (l *Broker) CheckProvider(p *state.IdentityProvider, own string) error {
	at := p.GetMetadataUri()
	switch {
	case !urlName(p.GetName()):
		return fieldErrorf("name", "1 to 64 letters, digits, dots, hyphens and underscores: it appears in URLs and as the prefix of user names")
	case p.GetKind() != KindOIDC && p.GetKind() != KindSAML:
		return fieldErrorf("kind", "%s or %s", KindOIDC, KindSAML)
	case p.GetIssuer() == "" || len(p.GetIssuer()) > maxName || strings.ContainsAny(p.GetIssuer(), " \t\r\n"):
		return fieldErrorf("issuer", "must be the issuer of its ID tokens, or its SAML entity id")
	case p.GetIssuer() == own:
		return fieldErrorf("issuer", "it is this server")
	case len(p.GetDisplayName()) > maxName:
		return fieldErrorf("display_name", "at most %d bytes", maxName)
	}
	if p.GetKind() == KindSAML {
		switch {
		case p.GetClientId() != "" || p.GetClientSecret() != "" || p.GetScope() != "":
			return fieldErrorf("client_id", "a SAML provider uses this server's metadata, not client_id, client_secret and scope")
		case (at == "") == (len(p.GetMetadata()) == 0):
			return fieldErrorf("metadata", "give the provider's metadata: the document, or its https address")
		case at != "":
			if err := l.cfg.Outbound.Check(at); err != nil {
				return fieldErrorf("metadata", "%v", err)
			}
		}
		return checkNames(p)
	}
	if err := l.cfg.Outbound.Check(p.GetIssuer()); err != nil {
		return fieldErrorf("issuer", "%v", err)
	}
	switch {
	case at != "" || len(p.GetMetadata()) > 0:
		return fieldErrorf("metadata", "only for SAML providers; an OpenID Connect provider is discovered by its issuer")
	case p.GetClientId() == "" || len(p.GetClientId()) > maxName:
		return fieldErrorf("client_id", "register this server at the provider, and give the client_id that it got")
	case p.GetScope() != "" && !slices.Contains(strings.Fields(p.GetScope()), "openid"):
		return fieldErrorf("scope", "must include openid")
	}
	return checkNames(p)
}

func checkNames(p *state.IdentityProvider) error {
	for _, m := range []struct {
		field string
		list  []string
	}{{"clients", p.GetClients()}, {"subject_claim", []string{p.GetSubjectClaim()}}, {"username_claim", []string{p.GetUsernameClaim()}}, {"roles_claim", []string{p.GetRolesClaim()}}} {
		if len(m.list) > maxNames || slices.ContainsFunc(m.list, func(s string) bool { return len(s) > maxName }) {
			return fieldErrorf(m.field, "at most %d names of %d bytes", maxNames, maxName)
		}
	}
	if len(p.GetRoleMapping()) > 0 && p.GetRolesClaim() == "" {
		return fieldErrorf("roles_claim", "role_mapping needs the name of the claim with the roles")
	}
	if err := checkPairs("role_mapping", p.GetRoleMapping()); err != nil {
		return err
	}
	for _, m := range p.GetClaimMapping() {
		name := m.GetLocal()
		member := name == "" || name == "preferred_username" // checkPairs refuses an empty one
		if !member && (oauth.ReservedClaim(strings.ToLower(name)) && !identity.IsMappableField(name) || !identity.CanMapClaim(name)) {
			return fieldErrorf("claim_mapping", "%.64q can't be set by a provider; name one of email, name, given_name, family_name, phone_number, locale, preferred_username, or a claim of your own; roles come from roles_claim", name)
		}
	}
	return checkPairs("claim_mapping", p.GetClaimMapping())
}

func checkPairs(field string, all []*state.ClaimMapping) error {
	if len(all) > maxNames {
		return fieldErrorf(field, "at most %d", maxNames)
	}
	for _, m := range all {
		if m.GetRemote() == "" || m.GetLocal() == "" || len(m.GetRemote()) > maxName || len(m.GetLocal()) > maxName {
			return fieldErrorf(field, "each entry needs remote and local, of at most %d bytes", maxName)
		}
	}
	return nil
}

func urlName(s string) bool {
	return s != "" && len(s) <= 64 && strings.Trim(s, ".") != "" && !strings.ContainsFunc(s, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '.' && r != '-' && r != '_'
	})
}

// ReadProvider parses SAML metadata. If entity is "", it uses the document's only entity. now is in Unix
// seconds. The error is a *FieldError.
func ReadProvider(metadata, entity string, now int64) (*saml.Entity, error) {
	e, err := saml.ReadMetadata([]byte(metadata), entity, now)
	if err != nil {
		return nil, fieldErrorf("metadata", "%v", err)
	}
	return e, nil
}

// CheckApplication validates a SAML application record. Its assertion consumer URLs must use https, or http
// on loopback. The error is a *FieldError.
func (l *Broker) CheckApplication(p *state.ServiceProvider, role *saml.Role) error {
	post := 0
	for _, at := range role.Consumers {
		if at.Binding != saml.BindingPost {
			continue
		}
		post++
		u, err := url.Parse(at.Location)
		if err != nil || u.Host == "" || u.User != nil || u.Scheme != "https" && (u.Scheme != "http" || !isLoopback(u.Hostname())) {
			return fieldErrorf("metadata", "its AssertionConsumerService %.200q is not an https URL", at.Location)
		}
	}
	switch {
	case post == 0:
		return fieldErrorf("metadata", "it names no AssertionConsumerService for HTTP-POST, the binding used for responses")
	case len(p.GetDisplayName()) > maxName:
		return fieldErrorf("display_name", "at most %d bytes", maxName)
	case p.GetSignedRequests() && len(role.Signing) == 0:
		return fieldErrorf("signed_requests", "its metadata has no certificate for signing")
	case p.GetEncrypt() && len(role.Encryption) == 0:
		return fieldErrorf("encrypt_assertions", "its metadata has no certificate for encryption")
	case len(p.GetRoles()) > maxNames:
		return fieldErrorf("roles", "at most %d", maxNames)
	}
	return checkPairs("claim_mapping", p.GetClaimMapping())
}

func isLoopback(host string) bool {
	address, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && address.IsLoopback()
}

// FetchMetadata downloads SAML metadata from a URL, without the cache.
func (l *Broker) FetchMetadata(ctx context.Context, at string) ([]byte, error) {
	data, err := l.cfg.Outbound.GetXML(ctx, at, saml.MaxMetadata)
	return data, outbound.Explain(at, err)
}
