package keycloak

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

func (k *converter) convertClients() (rows []*importer.Row) {
	for i := range k.realm.Clients {
		if c := &k.realm.Clients[i]; !k.isBuiltinClient(c.ClientID) {
			rows = append(rows, k.convertClient(c))
		} else {
			k.NoteServerGap(k.realm.Realm, "Keycloak's own clients, such as admin-cli and account", "create a client for each application that uses one of them")
		}
	}
	return rows
}

func (c *realmClient) isOn(attribute string) bool { return c.Attributes.IsOn(attribute) }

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
	n, _ := strconv.ParseInt(c.Attributes.Text(attribute), 10, 64)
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
		"require_pkce":                               c.Attributes.Text("pkce.code.challenge.method") != "" || c.PublicClient,
		"require_pushed_authorization_requests":      c.isOn("require.pushed.authorization.requests"),
		"require_signed_request_object":              cmp.Or(c.Attributes.Text("request.object.required"), "not required") != "not required",
		"dpop_bound_access_tokens":                   c.isOn("dpop.bound.access.tokens"),
		"tls_client_certificate_bound_access_tokens": c.isOn("tls.client.certificate.bound.access.tokens"),
	}
	switch cmp.Or(c.Protocol, openIDConnect) {
	case openIDConnect:
	case "saml":
		r.Refuse("it is a SAML application", "add it with its metadata: 'keyraft service-provider create'")
	default:
		r.Refuse(fmt.Sprintf("it uses the protocol %.32s", c.Protocol), "keep it at Keycloak, or change it to OpenID Connect")
	}

	r.SetTexts(map[string]string{
		"client_name": cleanDescription(r, c.Name), "client_uri": c.resolveURL(c.BaseURL),
		"logo_uri": c.Attributes.Text("logoUri"), "policy_uri": c.Attributes.Text("policyUri"), "tos_uri": c.Attributes.Text("tosUri"),
	})

	if c.hasOwnFlow() || c.Attributes.Text("minimum.acr.value") != "" || c.Attributes.Text("default.acr.values") != "" {
		r.Body["enabled"] = false
		r.NoteGap("its own login flow or ACR values, so it is disabled", "restrict it with scopes, or let it check acr, then enable it")
	}
	if c.Attributes.Text("pkce.code.challenge.method") == "plain" {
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

	forItself := slices.Contains(grants, string(oauth.GrantClientCredentials))
	scopes := k.convertClientScopes(r, c, forItself, forUsers)
	if len(grants) > 0 {
		(&mapping{converter: k, row: r, client: c, allowed: scopes, forItself: forItself, forUsers: forUsers}).convert()
	}
	k.convertLifetimes(r, c, forUsers)

	origins := slices.DeleteFunc(slices.Clone(c.WebOrigins), func(o string) bool { return o == "+" || o == "" })
	r.Body["allowed_origins"] = r.KeepOrigins(origins)
	r.Body["grant_types"] = grants
	r.Body["scope"] = strings.Join(scopes, " ")

	r.AccountFor(k.serviceAccountOf(c).Rest, "its service account's member", harmlessInUser)
	r.AccountFor(c.Rest, "the member", harmlessInClient)
	r.AccountFor(c.Attributes, "the attribute", harmlessClientAttributes)
	return r
}

// noteLostSettings reports the attributes that the import does not convert.
func (c *realmClient) noteLostSettings(r *importer.Row) {
	// Keycloak allows wildcards in these URIs, and this server would accept unsigned objects from them.
	r.NoteRequestURIs(strings.Split(c.Attributes.Text("request.uris"), "##"), "set request_object_signing_alg and the exact request_uris with 'keyraft client update'")
	for _, lost := range []struct{ attribute, what, fix string }{
		{"request.object.signature.alg", "the required algorithm of its request objects", "set request_object_signing_alg"},
		{"request.object.encryption.alg", "the encryption of its request objects", "let the application push its requests (PAR)"},
		{"authorization.signed.response.alg", "the algorithm of its signed authorization responses", "set authorization_signed_response_alg"},
		{"authorization.encrypted.response.alg", "the encryption of its authorization responses", "let the application accept responses that are only signed"},
	} {
		if value := c.Attributes.Text(lost.attribute); value != "" && value != "any" {
			r.NoteGap(lost.what, lost.fix)
		}
	}
}

func (k *converter) convertAuthentication(r *importer.Row, c *realmClient) {
	const method = "token_endpoint_auth_method"
	switch {
	case c.isOn("use.jwks.url"):
		r.SetTexts(map[string]string{"jwks_uri": c.resolveURL(c.Attributes.Text("jwks.url"))})
	case c.isOn("use.jwks.string") && json.Valid([]byte(c.Attributes.Text("jwks.string"))):
		r.Body["jwks"] = json.RawMessage(c.Attributes.Text("jwks.string"))
	}

	switch kind := cmp.Or(c.ClientAuthenticatorType, "client-secret"); {
	case c.PublicClient:
		r.Body[method] = string(oauth.AuthNone)
		if *c.StandardFlowEnabled && c.Attributes.Text("pkce.code.challenge.method") == "" {
			r.NoteGap("logins without PKCE: a public client must send it here", "make sure that the application uses code_challenge_method=S256")
		}
	case kind == "client-secret":
		only := c.Attributes.Text("client.secret.authentication.allowed.method")
		r.Body[method] = cmp.Or(only, string(oauth.AuthSecretBasic))
		if only == "" {
			r.AllowSecretAnywhere()
		}
		k.convertSecret(r, c)
	case kind == "client-secret-jwt":
		r.Body[method] = string(oauth.AuthSecretJWT)
		r.Body["assertion_audience_token_endpoint"] = true // as at Keycloak
		k.convertSecret(r, c)
	case kind == "client-jwt" && (r.Body["jwks"] != nil || r.Body["jwks_uri"] != nil):
		r.Body[method] = string(oauth.AuthPrivateKeyJWT)
		r.Body["assertion_audience_token_endpoint"] = true
		r.SetTexts(map[string]string{"token_endpoint_auth_signing_alg": c.Attributes.Text("token.endpoint.auth.signing.alg")})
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
		r.Body["client_secret_expires_at"] = ends
	}
	if c.Attributes.Text("client.secret.rotated") != "" {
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
		switch alg := cmp.Or(c.Attributes.Text(field[1]), field[2]); alg {
		case "", "unsigned":
		case "RS256", "PS256", "ES256", "EdDSA":
			r.Body[field[0]] = alg
		default:
			r.Body[field[0]] = "RS256"
			r.NoteGap(fmt.Sprintf("the algorithm %.16s; RS256 takes its place", alg), "make sure that the application and its APIs accept RS256")
		}
	}
	if !c.isOn("access.token.header.type.rfc9068") {
		r.Body["access_token_typ"] = "JWT"
	}
	r.SetTexts(map[string]string{
		"id_token_encrypted_response_alg": c.Attributes.Text("id.token.encrypted.response.alg"),
		"id_token_encrypted_response_enc": c.Attributes.Text("id.token.encrypted.response.enc"),
		"userinfo_encrypted_response_alg": c.Attributes.Text("user.info.encrypted.response.alg"),
		"userinfo_encrypted_response_enc": c.Attributes.Text("user.info.encrypted.response.enc"),
	})
}

func (k *converter) convertGrants(r *importer.Row, c *realmClient) []string {
	grants := []string{}
	if c.BearerOnly { // an API; Keycloak ignores its flows
		return grants
	}

	if *c.StandardFlowEnabled {
		grants = append(grants, string(oauth.GrantAuthorizationCode))
	}
	if *c.DirectAccessGrantsEnabled {
		grants = append(grants, string(oauth.GrantPassword))
		r.NoteGap("the password grant works only if the tenant allows it", "if the application uses it, add password to the tenant's grant_types")
	}
	if c.isOn("oauth2.device.authorization.grant.enabled") {
		grants = append(grants, string(oauth.GrantDeviceCode))
	}
	if len(grants) > 0 && c.Attributes.Text("use.refresh.tokens") != "false" {
		grants = append(grants, string(oauth.GrantRefreshToken))
	}

	switch account := k.serviceAccountOf(c); {
	case !c.ServiceAccountsEnabled || c.PublicClient:
	case !account.Enabled:
		r.NoteGap("the grant client_credentials, because the service account is disabled", "add the grant if the client should work again")
	default:
		grants = append(grants, string(oauth.GrantClientCredentials))
		r.NoteGap(`the "sub" of its service account: its own tokens have the client ID there`, "let APIs identify it by client_id")
		if c.isOn("client_credentials.use_refresh_token") {
			r.NoteGap("refresh tokens for client_credentials", "let the application request a new token with its credentials")
		}
		if k.accounts[c.ClientID] == nil {
			r.NoteGap("its service account is not in the export, so it counts as enabled and without roles of its own", "if that is wrong, export the realm with its users")
		}
		k.convertServiceAccount(r, account)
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
	created := &realmUser{
		Username: "service-account-" + strings.ToLower(c.ClientID), Enabled: true,
		RealmRoles: []string{k.realm.DefaultRole.Name}, Groups: k.realm.DefaultGroups,
	}
	if c.managesResources {
		created.ClientRoles = map[string][]string{c.ClientID: {"uma_protection"}}
	}
	return cmp.Or(k.accounts[c.ClientID], created)
}

// convertServiceAccount gives a client the roles, groups and attributes of its service account. They only feed claims.
func (k *converter) convertServiceAccount(r *importer.Row, account *realmUser) {
	var profile identity.Profile
	k.convertMemberships(r, account, &profile)
	k.convertAttributes(r, account, &profile)
	r.Body["roles"], r.Body["groups"], r.Body["attributes"] = profile.Roles, profile.Groups, profile.Claims
}

// noteAdminRoles reports it if one of the roles administers Keycloak.
func (k *converter) noteAdminRoles(r *importer.Row, roles []roleRef) {
	for _, ref := range roles {
		if k.isAdminClient(ref.client) {
			r.NoteGap(fmt.Sprintf("its rights to administer Keycloak: the roles of %.100q", ref.client), "make it an administrator by hand if you intend that; see docs/reference/permissions.md")
		}
	}
}

// convertAddresses sets the redirect and logout addresses of a client that users sign in to.
func convertAddresses(r *importer.Row, c *realmClient) {
	redirects := convertRedirects(r, c, c.RedirectURIs)
	r.Body["redirect_uris"] = redirects
	afterLogout := strings.Split(cmp.Or(c.Attributes.Text("post.logout.redirect.uris"), "+"), "##")
	if slices.Contains(afterLogout, "+") {
		afterLogout = append(afterLogout, redirects...)
	}
	afterLogout = slices.DeleteFunc(afterLogout, func(s string) bool { return s == "+" || s == "-" })
	r.Body["post_logout_redirect_uris"] = convertRedirects(r, c, afterLogout)
	channel := "backchannel"
	if c.FrontchannelLogout { // Keycloak uses only one of the two
		channel = "frontchannel"
	}
	if address := c.Attributes.Text(channel + ".logout.url"); address != "" {
		r.Body[channel+"_logout_uri"] = c.resolveURL(address)
		r.Body[channel+"_logout_session_required"] = c.Attributes.Text(channel+".logout.session.required") != "false"
	}
}

// convertRedirects returns exact URIs that the given patterns match. It never returns a URI that Keycloak
// would have refused.
func convertRedirects(r *importer.Row, c *realmClient, patterns []string) []string {
	const fix = "add each URI that the application sends with 'keyraft client update'"
	var kept []string
	for _, pattern := range patterns {
		pattern = c.resolveURL(pattern)
		exact := strings.TrimSuffix(pattern, "*")
		if host, anyPort := strings.CutSuffix(pattern, ":*"); anyPort && strings.HasPrefix(host, "http://") {
			exact = host // only a loopback host passes below, and its port is free (RFC 8252 §7.3)
		}
		switch {
		case pattern == "":
		case exact == "" || strings.Contains(exact, "*") || strings.HasSuffix(exact, "://"):
			r.NoteGap(fmt.Sprintf("the wildcard URI %.200q", pattern), fix)
		case !importer.IsSafeCallback(exact) && !importer.NeedsAllowedScheme(exact): // the server knows which schemes it allows
			r.NoteGap(fmt.Sprintf("the URI %.200q", pattern), "use a whole URI with https, http on a loopback host, or the scheme of an app")
		default:
			if exact != pattern {
				r.NoteGap(fmt.Sprintf("the wildcard in %.200q; only the URI before it is allowed", pattern), fix)
			}
			kept = append(kept, exact)
		}
	}
	return importer.SortedSet(kept)
}

// convertClientScopes returns the scopes that a client may request, and sets its default scopes. This server checks no roles
// with client_credentials, so a client with that grant loses the scopes that Keycloak withholds from its service account.
func (k *converter) convertClientScopes(r *importer.Row, c *realmClient, forItself, forUsers bool) []string {
	scopes := []string{"openid"}
	defaults := []string{"openid"} // never added to a request; without any default, an empty request would get all scopes
	for _, name := range slices.Concat(c.DefaultClientScopes, c.OptionalClientScopes) {
		scope, required := k.realm.findScope(name), k.requiredRolesOf(name)
		needsRole := name != offlineAccess && len(required) > 0
		switch row := k.scopes[name]; {
		case scope == nil && isStandardScope(name) && len(required) == 0:
			scopes = append(scopes, name)
			if name != "openid" && forUsers {
				r.NoteGap("the export does not define some standard scopes; here it may ask for them", "take them out of the client's scope if it must not")
			}
		case scope == nil:
			r.NoteGap(fmt.Sprintf("the scope %.100q, which the export does not define", name), "add it to clientScopes in the export")
		case scope.Protocol != openIDConnect, k.isOutOfUse(name):
		case row != nil && !row.IsUsable():
			r.NoteGap(fmt.Sprintf("the scope %.100q, which was refused or differs here", name), "see the line of that scope")
		case forItself && needsRole && !k.hasAnyRole(k.serviceAccountOf(c), required):
			if forUsers {
				r.NoteGap(fmt.Sprintf("the scope %.100q, because its service account lacks the role", name), "use one client for users and one for the service")
			}
		default:
			scopes = append(scopes, name)
			switch {
			case !slices.Contains(c.DefaultClientScopes, name):
			case name == offlineAccess:
				r.NoteGap(`the scope "offline_access" as a default`, "let the application ask for it")
			case needsRole || !scope.isHidden(): // the mappers of the others apply without the scope
				defaults = append(defaults, name)
			}
		}
	}

	r.Body["default_scopes"] = importer.SortedSet(defaults)
	return importer.SortedSet(scopes)
}

func (k *converter) hasAnyRole(u *realmUser, required []roleRef) bool {
	roles := k.allRolesOf(u)
	return slices.ContainsFunc(k.expandRoles(required), func(ref roleRef) bool { return slices.Contains(roles, ref) })
}

// endlessOffline stands in for offline tokens without a maximum, in seconds. The server keeps revocations for as long.
const endlessOffline = 365 * 86_400

// shortest returns the least of the lifetimes that are set, or 0.
func shortest(lifetimes ...int64) (least int64) {
	for _, seconds := range lifetimes {
		if seconds > 0 && (least == 0 || seconds < least) {
			least = seconds
		}
	}
	return least
}

// convertLifetimes sets a client's token lifetimes. In Keycloak, a token ends with the client's session, and that with the user's.
func (k *converter) convertLifetimes(r *importer.Row, c *realmClient, forUsers bool) {
	realm := k.realm
	limit := func(attribute string, forClients, forUser int64) int64 {
		return shortest(cmp.Or(c.getSeconds(attribute), forClients), forUser)
	}

	idle := limit("client.session.idle.timeout", realm.ClientSessionIdleTimeout, realm.SSOSessionIdleTimeout)
	total := limit("client.session.max.lifespan", realm.ClientSessionMaxLifespan, realm.SSOSessionMaxLifespan)
	offlineIdle := limit("client.offline.session.idle.timeout", realm.ClientOfflineSessionIdleTimeout, realm.OfflineSessionIdleTimeout)
	offlineTotal := cmp.Or(c.getSeconds("client.offline.session.max.lifespan"), endlessOffline)
	if realm.OfflineSessionMaxLifespanEnabled {
		offlineTotal = limit("client.offline.session.max.lifespan", realm.ClientOfflineSessionMaxLifespan, realm.OfflineSessionMaxLifespan)
	}

	access := limit("access.token.lifespan", realm.AccessTokenLifespan, total)
	if c.Attributes.Text("access.token.lifespan") == "-1" {
		access = total
	}
	r.SetLifetime("access_token_lifetime", access, importer.MaxAccessLifetime)
	if !forUsers {
		return
	}

	access = shortest(access, offlineTotal)
	r.SetLifetime("user_access_token_lifetime", access, importer.MaxAccessLifetime)
	r.SetLifetime("id_token_lifetime", access, importer.MaxAccessLifetime)
	r.SetLifetime("refresh_token_idle_lifetime", idle, importer.MaxRefreshLifetime)
	r.SetLifetime("refresh_token_lifetime", total, importer.MaxRefreshLifetime)
	r.SetLifetime("offline_token_idle_lifetime", offlineIdle, importer.MaxRefreshLifetime)
	r.SetLifetime("offline_token_lifetime", offlineTotal, importer.MaxRefreshLifetime)

	if k.sessionLifetime == 0 || k.sessionLifetime > realm.SSOSessionMaxLifespan { // a login must count no longer than it did
		r.SetLifetime("default_max_age", realm.SSOSessionMaxLifespan, state.MaxSessionLifetime)
	}
	if realm.RevokeRefreshToken {
		r.Body["refresh_token_rotation"] = true
		r.Body["refresh_grace"] = 0
	}
}
