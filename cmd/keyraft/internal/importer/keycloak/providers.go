package keycloak

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/lazyregexp"
)

const fixProviderByHand = "add it with 'keyraft identity-provider create'; its users then link their accounts again"

var (
	// providerName matches the names that the server accepts for an identity provider.
	providerName = lazyregexp.New(`^[\w.-]{1,64}$`)
	// entraTokenURL matches the token endpoint of one tenant at Entra ID. Only with the tenant's ID does it show the issuer.
	entraTokenURL = lazyregexp.New(`^https://login\.microsoftonline\.com/[0-9a-f-]{36}/oauth2/v2\.0/token$`)
	pemDecoration = lazyregexp.New(`-----[A-Z ]+-----|\s`)
)

func (k *converter) convertProviders() (rows []*importer.Row) {
	for _, p := range k.realm.IdentityProviders {
		r := k.convertProvider(p)
		k.providers[p.Alias] = r
		rows = append(rows, r)
	}
	return rows
}

func (k *converter) convertProvider(p realmProvider) *importer.Row {
	// provision is off by default. It is not listed, so that a later run still brings links after somebody has turned it on.
	r := &importer.Row{Name: p.Alias, Initial: map[string]any{}}
	r.Body = map[string]any{
		"name": p.Alias, "display_name": p.DisplayName, "enabled": p.Enabled && k.realm.Enabled, "trust_email": p.TrustEmail, "subject_claim": "",
	}

	switch p.ProviderID {
	case "oidc", "keycloak-oidc", "google", "gitlab", "microsoft":
		convertOIDCProvider(r, p)
	case "saml":
		convertSAMLProvider(r, p)
	default:
		r.Refuse(fmt.Sprintf("the type %.32s is not OpenID Connect or SAML", p.ProviderID), "use the provider's OpenID Connect endpoint, if it has one")
	}
	if !providerName.MatchString(r.Name) {
		r.Refuse("its alias is not 1 to 64 letters, digits, dots, hyphens and underscores", "change the alias everywhere in the export, also in the users' links")
	}

	if hasConditions := convertConditions(r, p); !hasConditions || p.LinkOnly || p.PostBrokerLoginFlowAlias != "" {
		r.Body["enabled"] = false
		r.NoteGap("its limits on who may sign in, so it is disabled", "enable it if everybody at the provider may sign in")
	}
	r.NoteGap("its first login flow, so only users with linked accounts can sign in",
		"let new users in with 'keyraft identity-provider update NAME --provision'; "+
			"users who were refused, have lost their link or are deleted here then come in as new ones")
	k.convertProviderMappers(r, p)

	r.AccountFor(p.Rest, "the member", harmlessInProvider)
	r.AccountFor(p.Config, "the setting", harmlessInProvider)
	return r
}

func convertOIDCProvider(r *importer.Row, p realmProvider) {
	issuer, scope := findIssuer(p), cmp.Or(p.Config.Text("defaultScope"), "profile email")
	switch p.ProviderID {
	case "microsoft": // Keycloak knows its users by their ID in Microsoft Graph, which ID tokens have with the scope profile
		r.Body["subject_claim"] = "oid"
		scope = "profile email"
	case "gitlab": // an application there may ask only for the scopes that it has registered
		scope = p.Config.Text("defaultScope")
	}
	r.SetTexts(map[string]string{
		"kind": "oidc", "issuer": issuer, "client_id": p.Config.Text("clientId"), "client_secret": p.Config.Text("clientSecret"),
		"scope": strings.Join(importer.SortedSet(append(strings.Fields(scope), "openid")), " "),
	})

	method := cmp.Or(p.Config.Text("clientAuthMethod"), "client_secret_post")
	switch {
	case issuer == "" && p.ProviderID == "microsoft":
		r.Refuse("it admits the users of every tenant at Microsoft", "enter the ID of your tenant in Keycloak and export again")
	case issuer == "":
		r.Refuse("it has no issuer", "enter the issuer in Keycloak and export again")
	case !importer.IsSafeCallback(issuer):
		r.Refuse("its issuer is not an https URL", importer.FixSource)
	case method == "private_key_jwt":
		r.NoteGap("the realm's key, with which Keycloak authenticates there, so nobody can sign in yet",
			"register a new key there, and pass it to 'keyraft identity-provider update NAME --private-key-file FILE'; "+
				"Keycloak's default is --assertion-audience token_endpoint")
		delete(r.Body, "client_secret")
	case importer.IsMasked(p.Config.Text("clientSecret")):
		r.NoteGap("its secret, since the export has a mask or a placeholder, so nobody can sign in yet",
			"run 'keyraft identity-provider update NAME --client-secret-file FILE'")
		delete(r.Body, "client_secret")
	}

	switch method {
	case "client_secret_post", "client_secret_basic":
		r.SetIfSupported("token_endpoint_auth_method", method)
	case "private_key_jwt":
	default:
		r.NoteGap(fmt.Sprintf("the client authentication %.32q; here the secret is sent as it is", method),
			"let the provider accept client_secret_basic, or give this server a private key")
	}
	if isGeneric := strings.HasSuffix(p.ProviderID, "oidc"); p.ProviderID == "microsoft" || isGeneric && p.Config.Text("logoutUrl") == "" {
		r.SetIfSupported("local_logout", true)
	}

	if at, err := url.Parse(p.Config.Text("authorizationUrl")); err == nil && at.RawQuery != "" {
		r.NoteGap("the parameters in its authorization URL", "check that the provider needs none of them; an answer by form_post works")
	}
	r.NoteGap("the provider knows only Keycloak's redirect URI", "register ISSUER/login/callback/NAME there")
}

// findIssuer returns the issuer of an OpenID provider, or "". Keycloak needs none, so it may follow only from the other addresses. A
// wrong guess lets nobody in, because the provider's discovery document must confirm it.
func findIssuer(p realmProvider) string {
	tokenURL := p.Config.Text("tokenUrl")
	switch p.ProviderID {
	case "google":
		return "https://accounts.google.com"
	case "gitlab":
		return "https://gitlab.com"
	case "microsoft":
		tokenURL = "https://login.microsoftonline.com/" + strings.ToLower(strings.TrimSpace(p.Config.Text("tenantId"))) + "/oauth2/v2.0/token"
	}

	if issuer := p.Config.Text("issuer"); issuer != "" {
		return issuer
	}
	if entraTokenURL.MatchString(tokenURL) {
		return strings.TrimSuffix(tokenURL, "/oauth2/v2.0/token") + "/v2.0"
	}
	if realm, ok := strings.CutSuffix(tokenURL, "/protocol/openid-connect/token"); ok {
		return realm
	}
	return ""
}

func convertSAMLProvider(r *importer.Row, p realmProvider) {
	entity, metadata := p.Config.Text("idpEntityId"), p.Config.Text("metadataDescriptorUrl")
	if realm, ok := strings.CutSuffix(p.Config.Text("singleSignOnServiceUrl"), "/protocol/saml"); ok { // another Keycloak
		entity = cmp.Or(entity, realm)
	}
	switch {
	case entity == "":
		r.Refuse("it has no entity ID", "enter the identity provider's entity ID in Keycloak and export again")
	case metadata == "":
		metadata = writeProviderMetadata(r, p, entity)
	case !importer.IsSafeCallback(metadata):
		r.Refuse("its metadata is not an https URL", importer.FixSource)
	}
	r.SetTexts(map[string]string{"kind": "saml", "issuer": entity, "metadata": metadata})

	if cmp.Or(p.Config.Text("principalType"), "SUBJECT") != "SUBJECT" { // by its name or its friendly name; both work here
		if r.Body["subject_claim"] = p.Config.Text("principalAttribute"); r.Body["subject_claim"] == "" {
			r.Refuse("it names no principal attribute", fixProviderByHand)
		}
	}
	if p.Config.Text("singleLogoutServiceUrl") == "" {
		r.SetIfSupported("local_logout", true)
	}
	r.NoteGap("the provider knows only Keycloak's metadata", "register ISSUER/saml/metadata there, with the same NameID for each user")
}

// writeProviderMetadata returns the SAML metadata that Keycloak's settings for a provider amount to.
func writeProviderMetadata(r *importer.Row, p realmProvider, entity string) string {
	endpoints := func(address, usesPost string) []saml.Endpoint {
		at := saml.Endpoint{Binding: saml.BindingRedirect, Location: p.Config.Text(address)}
		if p.Config.IsOn(usesPost) {
			at.Binding = saml.BindingPost
		}
		if at.Location == "" {
			return nil
		}
		return []saml.Endpoint{at}
	}
	role := &saml.Role{
		SSO: endpoints("singleSignOnServiceUrl", "postBindingAuthnRequest"), SLO: endpoints("singleLogoutServiceUrl", "postBindingLogout"),
	}
	for text := range strings.SplitSeq(p.Config.Text("signingCertificate"), ",") {
		if der, err := base64.StdEncoding.DecodeString(pemDecoration.ReplaceAllString(text, "")); err == nil && len(der) > 0 {
			role.Signing = append(role.Signing, der)
		}
	}

	metadata, err := saml.WriteMetadata(&saml.Entity{ID: entity, IDP: role})
	if err != nil || role.SSO == nil || role.Signing == nil {
		r.Refuse("it has neither a metadata URL nor a sign-on URL with a certificate", "enter them in Keycloak and export again")
	}
	return string(metadata)
}

// convertConditions turns Google's hosted domains and a filter by claim into bound_claims. It reports whether these admit no more.
func convertConditions(r *importer.Row, p realmProvider) bool {
	conditions := map[string][]string{}
	if domains := p.Config.Text("hostedDomain"); domains != "" {
		if strings.Contains(domains, "*") {
			return false
		}
		conditions["hd"] = importer.SortedSet(strings.Fields(strings.ReplaceAll(domains, ",", " ")))
	}
	if p.Config.IsOn("filteredByClaim") {
		claim, pattern := p.Config.Text("claimFilterName"), p.Config.Text("claimFilterValue")
		if isPlain := pattern != "" && regexp.QuoteMeta(pattern) == pattern; !isPlain || claim == "" || conditions[claim] != nil {
			return false
		}
		conditions[claim] = []string{pattern}
	}

	if len(conditions) > 0 {
		r.Body["bound_claims"] = conditions
	}
	return true
}
