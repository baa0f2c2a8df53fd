package keycloak

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// attributeMapper is the type of Keycloak's protocol mapper that copies a user attribute into a claim.
const attributeMapper = "oidc-usermodel-attribute-mapper"

func (k *converter) convertClients() (rows []*importer.Row) {
	for i := range k.realm.Clients {
		if c := &k.realm.Clients[i]; !k.isBuiltinClient(c.ClientID) {
			rows = append(rows, k.convertClient(c))
		}
	}
	return rows
}

func (c *realmClient) isOn(attribute string) bool { return c.Attributes[attribute] == "true" }

// hasOwnFlow reports whether the client replaces a login flow of the realm. An empty value replaces nothing.
func (c *realmClient) hasOwnFlow() bool {
	for _, flow := range c.AuthenticationFlowBindingOverrides {
		if flow != "" {
			return true
		}
	}
	return false
}

// getSeconds returns a numeric attribute, or 0 if it is not set.
func (c *realmClient) getSeconds(attribute string) int64 {
	n, _ := strconv.ParseInt(c.Attributes[attribute], 10, 64)
	return max(n, 0)
}

// resolveURL puts the client's root URL before a relative address.
func (c *realmClient) resolveURL(address string) string {
	if strings.HasPrefix(address, "/") {
		return strings.TrimSuffix(c.RootURL, "/") + address
	}
	return address
}

func (k *converter) convertClient(c *realmClient) *importer.Row {
	r := &importer.Row{Name: c.ClientID}
	r.Body = map[string]any{
		"client_id": c.ClientID, "enabled": c.Enabled && k.realm.Enabled, "skip_consent": !c.ConsentRequired,
		"require_pkce":                               c.PublicClient || c.Attributes["pkce.code.challenge.method"] != "",
		"require_pushed_authorization_requests":      c.isOn("require.pushed.authorization.requests"),
		"require_signed_request_object":              cmp.Or(c.Attributes["request.object.required"], "not required") != "not required",
		"dpop_bound_access_tokens":                   c.isOn("dpop.bound.access.tokens"),
		"tls_client_certificate_bound_access_tokens": c.isOn("tls.client.certificate.bound.access.tokens"),
	}
	switch cmp.Or(c.Protocol, "openid-connect") {
	case "openid-connect":
	case "saml":
		r.Refuse("it is a SAML application", "add it with its metadata: 'keyraft service-provider create'")
	default:
		r.Refuse(fmt.Sprintf("it uses the protocol %.32s", c.Protocol), "keep it at Keycloak, or change it to OpenID Connect")
	}
	r.SetTexts(map[string]string{
		"client_name": cleanDescription(c.Name), "client_uri": c.resolveURL(c.BaseURL),
		"logo_uri": c.Attributes["logoUri"], "policy_uri": c.Attributes["policyUri"], "tos_uri": c.Attributes["tosUri"],
	})
	if c.hasOwnFlow() || c.Attributes["minimum.acr.value"] != "" || c.Attributes["default.acr.values"] != "" {
		r.Body["enabled"] = false
		r.NoteGap("its own login flow or ACR values, so it is disabled", "restrict it with scopes and default_acr_values, then enable it")
	}
	if c.Attributes["pkce.code.challenge.method"] == "plain" {
		r.NoteGap("PKCE with the method plain", "make sure that the application uses code_challenge_method=S256")
	}
	if c.AuthorizationServicesEnabled {
		r.NoteGap("its authorization services (UMA)", "protect the API with scopes and roles: 'keyraft api create'")
	}
	c.noteLostSettings(r)
	k.convertAuthentication(r, c)
	k.convertAlgorithms(r, c)
	grants := k.convertGrants(r, c)
	forUsers := slices.ContainsFunc(grants, func(g string) bool { return g != string(oauth.GrantClientCredentials) })
	if slices.Contains(grants, string(oauth.GrantAuthorizationCode)) {
		convertAddresses(r, c)
	}
	scopes := k.convertClientScopes(r, c, slices.Contains(grants, string(oauth.GrantClientCredentials)), forUsers)
	k.convertMappers(r, c, forUsers)
	k.convertLifetimes(r, c, forUsers, slices.Contains(scopes, offlineAccess))
	origins := slices.DeleteFunc(slices.Clone(c.WebOrigins), func(o string) bool { return o == "+" || o == "" })
	r.Body["allowed_origins"] = r.KeepOrigins(origins)
	r.Body["grant_types"] = grants
	r.Body["scope"] = strings.Join(scopes, " ")
	return r
}

// noteLostSettings reports the attributes that the import does not convert.
func (c *realmClient) noteLostSettings(r *importer.Row) {
	// Keycloak allows wildcards in these URIs, and this server would accept unsigned objects from them.
	r.NoteRequestURIs(strings.Split(c.Attributes["request.uris"], "##"), "set request_object_signing_alg and the exact request_uris with 'keyraft client update'")
	for _, lost := range []struct{ attribute, what, fix string }{
		{"request.object.signature.alg", "the required algorithm of its request objects", "set request_object_signing_alg"},
		{"request.object.encryption.alg", "the encryption of its request objects", "let the application push its requests (PAR)"},
		{"authorization.signed.response.alg", "the algorithm of its signed authorization responses", "set authorization_signed_response_alg"},
		{"authorization.encrypted.response.alg", "the encryption of its authorization responses", "let the application accept responses that are only signed"},
	} {
		if value := c.Attributes[lost.attribute]; value != "" && value != "any" {
			r.NoteGap(lost.what, lost.fix)
		}
	}
}

func (k *converter) convertAuthentication(r *importer.Row, c *realmClient) {
	const method = "token_endpoint_auth_method"
	switch {
	case c.isOn("use.jwks.url"):
		r.SetTexts(map[string]string{"jwks_uri": c.resolveURL(c.Attributes["jwks.url"])})
	case c.isOn("use.jwks.string") && json.Valid([]byte(c.Attributes["jwks.string"])):
		r.Body["jwks"] = json.RawMessage(c.Attributes["jwks.string"])
	}
	switch kind := cmp.Or(c.ClientAuthenticatorType, "client-secret"); {
	case c.PublicClient:
		r.Body[method] = string(oauth.AuthNone)
		if c.StandardFlowEnabled && c.Attributes["pkce.code.challenge.method"] == "" {
			r.NoteGap("logins without PKCE: a public client must send it here", "make sure that the application uses code_challenge_method=S256")
		}
	case kind == "client-secret":
		only := c.Attributes["client.secret.authentication.allowed.method"]
		r.Body[method] = cmp.Or(only, string(oauth.AuthSecretBasic))
		r.Body["client_secret_post_allowed"] = only == ""
		k.convertSecret(r, c)
	case kind == "client-secret-jwt":
		r.Body[method] = string(oauth.AuthSecretJWT)
		r.Body["assertion_audience_token_endpoint"] = true // as at Keycloak
		k.convertSecret(r, c)
	case kind == "client-jwt" && (r.Body["jwks"] != nil || r.Body["jwks_uri"] != nil):
		r.Body[method] = string(oauth.AuthPrivateKeyJWT)
		r.Body["assertion_audience_token_endpoint"] = true
		r.SetTexts(map[string]string{"token_endpoint_auth_signing_alg": c.Attributes["token.endpoint.auth.signing.alg"]})
	case kind == "client-jwt":
		r.Refuse("its key is a certificate, not a key set", "give it a JWKS or a JWKS URL in Keycloak, or register it by hand")
	case kind == "client-x509":
		// The same subject from another of this cluster's CAs would be accepted.
		r.Refuse("it authenticates with a certificate", "trust its CA, then register it by hand with tls_client_auth")
	default:
		r.Refuse(fmt.Sprintf("it authenticates with %.64q", kind), "register it by hand")
	}
}

func (k *converter) convertSecret(r *importer.Row, c *realmClient) {
	if c.BearerOnly && c.Secret == "" { // an API has no secret to lose, so the server generates one
		return
	}
	ends := c.getSeconds("client.secret.expiration.time")
	if ends > 0 && ends <= time.Now().Unix() {
		k.DropSecret(r, "its secret has expired", "give it a new secret in Keycloak")
		return
	}
	k.SetSecret(r, c.Secret)
	if ends > 0 {
		r.NoteGap("the expiry of its secret", "run 'keyraft client rotate-secret ID' when it is due")
	}
	if c.Attributes["client.secret.rotated"] != "" {
		r.NoteGap("its previous secret", "make sure that the application uses the newest secret")
	}
}

// convertAlgorithms keeps the algorithms of signatures and encryption, so that the client's libraries need no
// change.
func (k *converter) convertAlgorithms(r *importer.Row, c *realmClient) {
	for _, field := range [][3]string{
		{"access_token_signed_response_alg", "access.token.signed.response.alg", k.realm.DefaultSignatureAlgorithm},
		{"id_token_signed_response_alg", "id.token.signed.response.alg", k.realm.DefaultSignatureAlgorithm},
		{"userinfo_signed_response_alg", "user.info.response.signature.alg", ""},
	} {
		switch alg := cmp.Or(c.Attributes[field[1]], field[2]); alg {
		case "", "unsigned":
		case "RS256", "PS256", "ES256", "EdDSA":
			r.Body[field[0]] = alg
		default:
			r.Body[field[0]] = "RS256"
			r.NoteGap(fmt.Sprintf("the algorithm %.16s; RS256 takes its place", alg), "make sure that the application and its APIs accept RS256")
		}
	}
	r.SetTexts(map[string]string{
		"id_token_encrypted_response_alg": c.Attributes["id.token.encrypted.response.alg"],
		"id_token_encrypted_response_enc": c.Attributes["id.token.encrypted.response.enc"],
		"userinfo_encrypted_response_alg": c.Attributes["user.info.encrypted.response.alg"],
		"userinfo_encrypted_response_enc": c.Attributes["user.info.encrypted.response.enc"],
	})
}

func (k *converter) convertGrants(r *importer.Row, c *realmClient) []string {
	grants := []string{}
	if c.BearerOnly { // an API; Keycloak ignores its flows
		return grants
	}
	if c.StandardFlowEnabled {
		grants = append(grants, string(oauth.GrantAuthorizationCode))
	}
	if c.DirectAccessGrantsEnabled {
		grants = append(grants, string(oauth.GrantPassword))
		r.NoteGap("the password grant works only if the tenant allows it", "if the application uses it, add password to the tenant's grant_types")
	}
	if c.isOn("oauth2.device.authorization.grant.enabled") {
		grants = append(grants, string(oauth.GrantDeviceCode))
	}
	if len(grants) > 0 && c.Attributes["use.refresh.tokens"] != "false" {
		grants = append(grants, string(oauth.GrantRefreshToken))
	}
	switch account := k.serviceAccountOf(c); {
	case !c.ServiceAccountsEnabled || c.PublicClient:
	case !account.Enabled:
		r.NoteGap("the grant client_credentials, because the service account is disabled", "add the grant if the client should work again")
	default:
		grants = append(grants, string(oauth.GrantClientCredentials))
		r.NoteGap("the sub of its service account: its own tokens have the client ID as sub", "let APIs identify it by client_id")
		if c.isOn("client_credentials.use_refresh_token") {
			r.NoteGap("refresh tokens for client_credentials", "let the application request a new token with its credentials")
		}
		if k.accounts[c.ClientID] == nil {
			r.NoteGap("its service account is not in the export, so it counts as enabled and without roles", "if that is wrong, export the realm with its users")
		}
		roles := k.allRolesOf(account)
		k.noteAdminRoles(r, roles)
		if slices.ContainsFunc(roles, func(ref roleRef) bool { return k.roles[ref] != nil && ref.name != offlineAccess }) {
			r.NoteGap("the roles of its service account: its own tokens have scopes, but no roles", "let APIs check scopes, and give the client those scopes")
		}
	}
	if c.ImplicitFlowEnabled {
		r.NoteImplicit()
	}
	if c.isOn("oidc.ciba.grant.enabled") || c.isOn("standard.token.exchange.enabled") || c.isOn("oauth2.jwt.authorization.grant.enabled") {
		r.NoteGap("its CIBA, token exchange or JWT bearer grant, whose rules differ here", "add the grant by hand; see docs/guides/applications/trusted-issuers.md and docs/guides/applications/device.md")
	}
	return grants
}

// serviceAccountOf returns a client's service account. Keycloak creates one if the realm file has none.
func (k *converter) serviceAccountOf(c *realmClient) *realmUser {
	return cmp.Or(k.accounts[c.ClientID], &realmUser{Enabled: true})
}

// noteAdminRoles reports it if one of the roles administers Keycloak.
func (k *converter) noteAdminRoles(r *importer.Row, roles []roleRef) {
	if slices.ContainsFunc(roles, func(ref roleRef) bool { return k.isAdminClient(ref.client) }) {
		r.NoteGap("its rights to administer Keycloak", "make it an administrator by hand if you intend that; see docs/reference/permissions.md")
	}
}

// convertAddresses sets the redirect and logout addresses of a client that users sign in to.
func convertAddresses(r *importer.Row, c *realmClient) {
	redirects := convertRedirects(r, c, c.RedirectURIs)
	r.Body["redirect_uris"] = redirects
	afterLogout := strings.Split(cmp.Or(c.Attributes["post.logout.redirect.uris"], "+"), "##")
	if slices.Contains(afterLogout, "+") {
		afterLogout = append(afterLogout, redirects...)
	}
	afterLogout = slices.DeleteFunc(afterLogout, func(s string) bool { return s == "+" || s == "-" })
	r.Body["post_logout_redirect_uris"] = convertRedirects(r, c, afterLogout)
	channel := "backchannel"
	if c.FrontchannelLogout { // Keycloak uses only one of the two
		channel = "frontchannel"
	}
	if address := c.Attributes[channel+".logout.url"]; address != "" {
		r.Body[channel+"_logout_uri"] = c.resolveURL(address)
		r.Body[channel+"_logout_session_required"] = c.Attributes[channel+".logout.session.required"] != "false"
	}
}

// convertRedirects returns exact URIs that the given patterns match. It never returns a URI that Keycloak
// would have refused.
func convertRedirects(r *importer.Row, c *realmClient, patterns []string) []string {
	const fix = "add each URI that the application sends with 'keyraft client update'"
	var kept []string
	for _, pattern := range patterns {
		pattern = c.resolveURL(pattern)
		exact := pattern
		if strings.HasSuffix(pattern, "/*") {
			exact = strings.TrimSuffix(pattern, "*")
		}
		switch {
		case pattern == "":
		case strings.Contains(exact, "*") || strings.HasSuffix(exact, "://"):
			r.NoteGap(fmt.Sprintf("the wildcard URI %.200q", pattern), fix)
		case !importer.IsSafeCallback(exact):
			r.NoteGap(fmt.Sprintf("the URI %.200q", pattern), "use a whole URI with https, http on a loopback host, or a scheme with a dot")
		default:
			if exact != pattern {
				r.NoteGap(fmt.Sprintf("the wildcard in %.200q; only the URI before it is allowed", pattern), fix)
			}
			kept = append(kept, exact)
		}
	}
	return importer.SortedSet(kept)
}

// convertClientScopes returns the scopes that a client may request. This server gives a client all of them with
// client_credentials, so a client with that grant loses those that Keycloak withholds from its service account.
func (k *converter) convertClientScopes(r *importer.Row, c *realmClient, forItself, forUsers bool) []string {
	scopes := []string{"openid"}
	for _, name := range slices.Concat(c.DefaultClientScopes, c.OptionalClientScopes) {
		required := k.requiredRolesOf(name)
		needsRole := name != offlineAccess && len(required) > 0
		switch row := k.scopes[name]; {
		case row == nil && (!isStandardScope(name) || len(required) > 0):
			if !isTechnicalScope(name) && !slices.ContainsFunc(k.realm.ClientScopes, func(s realmScope) bool { return s.Name == name }) {
				r.NoteGap(fmt.Sprintf("the scope %.100s, which the export does not define", name), "add it to clientScopes in the export")
			}
		case row != nil && !row.IsUsable():
			r.NoteGap(fmt.Sprintf("the scope %.100s, which was refused or differs here", name), "see the line of that scope")
		case forItself && needsRole && !k.hasAnyRole(k.serviceAccountOf(c), required):
			if forUsers {
				r.NoteGap(fmt.Sprintf("the scope %.100s, because its service account lacks the role", name), "use one client for users and one for the service")
			}
		default:
			scopes = append(scopes, name)
			if row != nil && forUsers && slices.Contains(c.DefaultClientScopes, name) {
				r.NoteGap(fmt.Sprintf("the default scope %.100s is not added to a request that names other scopes", name), "let the application ask for it")
			}
		}
	}
	return importer.SortedSet(scopes)
}

func (k *converter) hasAnyRole(u *realmUser, required []roleRef) bool {
	roles := k.allRolesOf(u)
	return slices.ContainsFunc(k.expandRoles(required), func(ref roleRef) bool { return slices.Contains(roles, ref) })
}

// convertMappers sets a client's audiences and the claims of its access tokens. It takes them from the client's
// own protocol mappers, and from those of the default scopes that every user gets.
func (k *converter) convertMappers(r *importer.Row, c *realmClient, forUsers bool) {
	mappers := slices.Clone(c.ProtocolMappers)
	for _, s := range k.realm.ClientScopes {
		always := slices.Contains(c.DefaultClientScopes, s.Name) && len(k.requiredRolesOf(s.Name)) == 0
		isAssigned := slices.Contains(slices.Concat(c.DefaultClientScopes, c.OptionalClientScopes), s.Name)
		switch {
		case always && (isStandardScope(s.Name) || isTechnicalScope(s.Name)):
			mappers = append(mappers, builtinMappersOf(s)...)
		case always:
			mappers = append(mappers, s.ProtocolMappers...)
		case k.scopes[s.Name] != nil && len(s.ProtocolMappers) > 0 && isAssigned:
			r.NoteGap(fmt.Sprintf("what the mappers of the scope %.100s add to access tokens", s.Name), "set access_token_claims or resources if all its tokens may have that")
		}
	}
	var audiences []string
	rules := []clients.ClaimRule{}
	for _, m := range mappers {
		rule := clients.ClaimRule{Claim: m.Config["claim.name"], Source: claimSourceOf(m)}
		inToken := m.Config["access.token.claim"] == "true"
		namesClient := slices.Contains([]string{"client_id", "clientId", "clientHost", "clientAddress"}, rule.Claim)
		switch {
		case m.ProtocolMapper == "oidc-sha256-pairwise-sub-mapper":
			r.NotePairwise()
			r.SetTexts(map[string]string{"sector_identifier_uri": m.Config["sectorIdentifierUri"]})
		case m.ProtocolMapper == "oidc-audience-mapper" && inToken:
			audiences = append(audiences, cmp.Or(m.Config["included.client.audience"], m.Config["included.custom.audience"]))
		case m.ProtocolMapper == "oidc-usersessionmodel-note-mapper" && namesClient:
		case rule.Source != "" && !forUsers, slices.ContainsFunc(rules, func(o clients.ClaimRule) bool { return reflect.DeepEqual(o, rule) }):
		case rule.Source == "roles" && !c.FullScopeAllowed:
			r.NoteGap("the claim with roles, because the client may see only some roles", "add the claim roles to access_token_claims if it may see all")
		case inToken && !strings.Contains(rule.Claim, ".") && clients.CheckClaims(append(slices.Clone(rules), rule)) == nil:
			rules = append(rules, rule)
		default:
			r.NoteGap(fmt.Sprintf("the mapper %.64q (%.64s)", m.Name, m.ProtocolMapper), "see \"Custom claims\" in docs/guides/apis/scopes.md")
		}
	}
	slices.SortFunc(rules, func(x, y clients.ClaimRule) int { return strings.Compare(x.Claim, y.Claim) })
	r.Body["access_token_claims"] = rules
	audiences = importer.SortedSet(audiences)
	r.Body["resources"] = audiences
	if i := slices.IndexFunc(audiences, oauth.ValidAudience); i >= 0 {
		r.Body["default_audience"] = audiences[i]
		if len(audiences) > 1 {
			r.NoteGap(fmt.Sprintf("several audiences in one token: by default, tokens have only %.200q", audiences[i]), "let the application send the parameter resource or audience")
		}
	} else if len(audiences) > 0 {
		r.NoteGap("all its audiences: tokens get the tenant's default audience, or else the issuer", importer.FixAudience)
	}
}

// builtinMappersOf returns the mappers that matter in one of Keycloak's own scopes: the user name, the email
// address, the roles, and audiences that an administrator has added.
func builtinMappersOf(s realmScope) (mappers []realmMapper) {
	for _, m := range s.ProtocolMappers {
		switch claim := m.Config["claim.name"]; {
		case m.Config["access.token.claim"] != "true":
		case claim == "realm_access.roles":
			m.Config = map[string]string{"claim.name": "roles", "access.token.claim": "true"}
			mappers = append(mappers, m)
		case claim == "preferred_username", claim == "email", m.ProtocolMapper == "oidc-audience-mapper":
			mappers = append(mappers, m)
		}
	}
	return mappers
}

// claimSourceOf returns the source of a claim rule that does the work of a mapper, or "".
func claimSourceOf(m realmMapper) string {
	switch m.ProtocolMapper {
	case "oidc-group-membership-mapper":
		return "groups"
	case "oidc-usermodel-realm-role-mapper":
		return "roles"
	case attributeMapper, "oidc-usermodel-property-mapper":
		name := m.Config["user.attribute"]
		own := map[string]string{
			"username": "username", "email": "email", "firstName": "given_name", "lastName": "family_name",
			"locale": "locale", "phoneNumber": "phone_number",
		}
		if own[name] == "" && m.ProtocolMapper == attributeMapper && identity.IsCustomClaim(name) {
			return clients.AttributeSource + name
		}
		return own[name]
	}
	return ""
}

// convertLifetimes sets a client's token lifetimes. A client has one lifetime for all its refresh tokens here,
// so one that may ask for offline tokens gets their lifetime.
func (k *converter) convertLifetimes(r *importer.Row, c *realmClient, forUsers, offline bool) {
	realm := k.realm
	access := cmp.Or(c.getSeconds("access.token.lifespan"), realm.AccessTokenLifespan)
	r.SetLifetime("access_token_lifetime", access, importer.MaxAccessLifetime)
	if !forUsers {
		return
	}
	r.SetLifetime("user_access_token_lifetime", access, importer.MaxAccessLifetime)
	r.SetLifetime("id_token_lifetime", access, importer.MaxAccessLifetime)
	idle := cmp.Or(c.getSeconds("client.session.idle.timeout"), realm.SSOSessionIdleTimeout)
	maxLifetime := cmp.Or(c.getSeconds("client.session.max.lifespan"), realm.SSOSessionMaxLifespan)
	if offline {
		idle = cmp.Or(c.getSeconds("client.offline.session.idle.timeout"), realm.OfflineSessionIdleTimeout)
		maxLifetime = 0 // no limit at Keycloak; the tenant's default applies
		if realm.OfflineSessionMaxLifespanEnabled {
			maxLifetime = cmp.Or(c.getSeconds("client.offline.session.max.lifespan"), realm.OfflineSessionMaxLifespan)
		}
	}
	r.SetLifetime("refresh_token_idle_lifetime", idle, importer.MaxRefreshLifetime)
	r.SetLifetime("refresh_token_lifetime", maxLifetime, importer.MaxRefreshLifetime)
}
