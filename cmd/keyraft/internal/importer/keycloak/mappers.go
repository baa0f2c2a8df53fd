package keycloak

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Types of Keycloak's protocol mappers.
const (
	attributeMapper    = "oidc-usermodel-attribute-mapper"
	propertyMapper     = "oidc-usermodel-property-mapper"
	nameMapper         = "oidc-full-name-mapper"
	addressMapper      = "oidc-address-mapper"
	fixedMapper        = "oidc-hardcoded-claim-mapper"
	groupMapper        = "oidc-group-membership-mapper"
	realmRoleMapper    = "oidc-usermodel-realm-role-mapper"
	clientRoleMapper   = "oidc-usermodel-client-role-mapper"
	roleNameMapper     = "oidc-role-name-mapper"
	audienceMapper     = "oidc-audience-mapper"
	roleAudienceMapper = "oidc-audience-resolve-mapper"
	originsMapper      = "oidc-allowed-origins-mapper"
	noteMapper         = "oidc-usersessionmodel-note-mapper"
)

// Short names for the targets of claim rules.
const (
	accessToken   = clients.InAccessToken
	idToken       = clients.InIDToken
	userinfo      = clients.InUserinfo
	introspection = clients.InIntrospection
)

// fixClaim is the advice for a mapper that has no rule.
const fixClaim = "if an application needs it, add a rule to the client's claim_rules"

// mapping converts the protocol mappers of one client, and those of its scopes, to claim rules and audiences. The rules
// belong to the client, because the roles that a mapper shows depend on the client.
type mapping struct {
	*converter
	row                 *importer.Row
	client              *realmClient
	allowed             []string // the client's scopes
	forItself, forUsers bool

	mappers   map[string][]realmMapper // by the scope that a token must have; "" for all tokens
	rules     []clients.ClaimRule
	audiences []string
}

func (p *mapping) convert() {
	p.mappers = map[string][]realmMapper{"": slices.Clone(p.client.ProtocolMappers)}
	for _, scope := range p.realm.ClientScopes {
		switch {
		case scope.Protocol != openIDConnect:
		case slices.Contains(p.client.DefaultClientScopes, scope.Name) && len(p.requiredRolesOf(scope.Name)) == 0:
			p.mappers[""] = append(p.mappers[""], scope.ProtocolMappers...)
		case slices.Contains(p.allowed, scope.Name):
			p.mappers[scope.Name] = scope.ProtocolMappers
		}
	}

	p.add(clients.ClaimRule{Claim: "azp", Source: clients.SourceClientID, Targets: []string{accessToken, idToken}})
	p.add(clients.ClaimRule{Claim: "typ", Value: encode("Bearer"), Targets: []string{accessToken}})
	p.add(clients.ClaimRule{Claim: "typ", Value: encode("ID"), Targets: []string{idToken}})
	for _, scope := range slices.Sorted(maps.Keys(p.mappers)) {
		// Keycloak exports mappers in any order, and a second import must find the same rules.
		byName := func(x, y realmMapper) int { return strings.Compare(x.Name, y.Name) }
		for _, m := range slices.SortedStableFunc(slices.Values(p.mappers[scope]), byName) {
			p.convertMapper(m, scope)
		}
	}

	p.row.Body["claim_rules"] = p.rules
	audiences := importer.SortedSet(p.audiences)
	p.row.Body["resources"] = audiences
	if len(audiences) > 0 {
		p.row.Body["default_audience"] = audiences[0]
		p.row.Body["extra_audiences"] = audiences[1:]
	}

	if p.forItself {
		p.row.NoteGap(`the claims "clientHost" and "clientAddress" of its own tokens, and their "username" in introspection`, "let APIs take the address from the request")
	}
	if p.forUsers {
		p.checkUserinfo()
	}
}

// add adds a rule, or reports why the server would refuse it.
func (p *mapping) add(rule clients.ClaimRule) {
	if !p.forUsers {
		rule.Targets = slices.DeleteFunc(slices.Clone(rule.Targets), func(target string) bool { return target == idToken || target == userinfo })
	}
	unused := len(rule.Targets) == 0
	if slices.Contains(rule.Targets, accessToken) { // introspection shows the token's claims anyway
		rule.Targets = slices.DeleteFunc(slices.Clone(rule.Targets), func(target string) bool { return target == introspection })
	}
	if slices.Equal(rule.Targets, []string{accessToken}) {
		rule.Targets = nil
	}

	isSame := func(other clients.ClaimRule) bool { return reflect.DeepEqual(other, rule) }
	if unused || slices.ContainsFunc(p.rules, isSame) {
		return
	}
	if err := clients.CheckClaims(append(p.rules, rule)); err != nil {
		p.row.NoteGap(fmt.Sprintf("a mapper for the claim %.100q", rule.Claim), err.Error())
		return
	}
	p.rules = append(p.rules, rule)
}

// listTargets returns where a mapper writes. Two of the switches are younger, and follow an older one if they are missing.
func (m realmMapper) listTargets(isLightweight bool) (targets []string) {
	access, id, light := m.Config.Text("access.token.claim"), m.Config.Text("id.token.claim"), m.Config.Text("lightweight.claim")
	if m.ProtocolMapper == roleAudienceMapper || m.ProtocolMapper == originsMapper {
		access = cmp.Or(access, "true")
	}
	introspected := cmp.Or(m.Config.Text("introspection.token.claim"), access)
	if isLightweight {
		access = light
	}
	for _, target := range [][2]string{
		{accessToken, access}, {idToken, id}, {userinfo, cmp.Or(m.Config.Text("userinfo.token.claim"), id)}, {introspection, introspected},
	} {
		if target[1] == "true" {
			targets = append(targets, target[0])
		}
	}
	return targets
}

var (
	claimPart    = lazyregexp.New(`(\\.|[^\\.])+`)
	claimEscapes = lazyregexp.New(`\\(.)`)
)

// convertClaimName converts the name of a claim. In Keycloak, every dot without a backslash nests, even in a URL.
func convertClaimName(name string) string {
	path := claimPart.FindAllString(name, -1)
	for i := range path {
		path[i] = claimEscapes.ReplaceAllString(path[i], "$1")
	}
	if len(path) == 0 {
		return ""
	}
	return clients.JoinClaimPath(path)
}

func (p *mapping) convertMapper(m realmMapper, scope string) {
	if cmp.Or(m.Protocol, openIDConnect) != openIDConnect { // Keycloak skips it too
		return
	}

	targets := m.listTargets(p.client.isLightweight())
	rule := clients.ClaimRule{Claim: convertClaimName(m.Config.Text("claim.name")), Scope: scope, Targets: targets}
	switch m.ProtocolMapper {
	case attributeMapper, propertyMapper:
		p.convertAttributeMapper(m, rule)
	case nameMapper:
		account := p.serviceAccountOf(p.client)
		rule.Claim = "name"
		rule.Source = "name"
		p.addField(rule, strings.TrimSpace(account.FirstName+" "+account.LastName))
	case addressMapper:
		for _, part := range []string{"country", "formatted", "locality", "postal_code", "region", "street"} {
			rule.Claim = "address." + strings.Replace(part, "street", "street_address", 1)
			rule.List = new(false)
			rule.Source = clients.AttributeSource + storedNameOf(cmp.Or(m.Config.Text("user.attribute."+part), part))
			p.add(rule)
		}
	case fixedMapper:
		p.addFixed(rule, m.Config.Text("claim.value"), m.valueType())
	case groupMapper:
		rule.Source = "groups"
		rule.LastSegment = !m.Config.IsOn("full.path")
		if !rule.LastSegment {
			rule.Prefix = "/"
		}
		p.addGroups(rule)
	case realmRoleMapper, clientRoleMapper:
		p.convertRoleMapper(m, rule)
	case audienceMapper:
		p.convertAudienceMapper(m, rule)
	case roleAudienceMapper:
		p.convertRoleAudiences(rule)
	case originsMapper:
		if origins := p.client.listOrigins(); len(origins) > 0 {
			rule.Targets = slices.DeleteFunc(targets, func(target string) bool { return target == idToken || target == userinfo })
			rule.Claim = "allowed-origins"
			rule.Value = encode(origins)
			p.add(rule)
		}
	case noteMapper:
		p.convertNoteMapper(m, rule)
	case "oidc-sha256-pairwise-sub-mapper":
		p.row.NotePairwise()
		p.row.SetTexts(map[string]string{"sector_identifier_uri": m.Config.Text("sectorIdentifierUri")})
		return
	case "oidc-sub-mapper", "oidc-acr-mapper", "oidc-organization-membership-mapper": // sub is always there; checkRealm reports the others
		return
	default:
		p.noteLost(m)
		return
	}

	// Keycloak's introspection runs the mappers anew, for the default scopes and those that the token names.
	forgotten := scope != "" && p.realm.findScope(scope).isHidden() && !slices.Contains(p.client.DefaultClientScopes, scope)
	introspected := slices.Contains(rule.Targets, introspection) && !forgotten
	if rule.Claim != "" && slices.Contains(rule.Targets, accessToken) && !introspected {
		p.noteIntrospected(rule)
	}
	p.row.AccountFor(m.Config, fmt.Sprintf("in the mapper %.64q, the setting", m.Name), harmlessInMapper)
}

func (p *mapping) noteIntrospected(rule clients.ClaimRule) {
	p.row.NoteGap(fmt.Sprintf("introspection shows the claim %.100q too, like all claims of the token", rule.Claim), "remove its rule if it must not")
}

func (p *mapping) noteLost(m realmMapper) {
	what := fmt.Sprintf("the mapper %.64q (%.64s)", m.Name, m.ProtocolMapper)
	for _, setting := range []string{"claim.name", "role", "new.role.name"} {
		if value := m.Config.Text(setting); value != "" {
			what += fmt.Sprintf(", %s %.100q", setting, value)
		}
	}
	p.row.NoteGap(what, fixClaim)
}

// valueType returns the type of a claim rule for the mapper's values, or "" if they stay texts.
func (m realmMapper) valueType() string {
	return map[string]string{"boolean": "boolean", "int": "integer", "long": "integer", "JSON": "json"}[m.Config.Text("jsonType.label")]
}

// addFixed adds a rule with a fixed value, which it reads from a text as Keycloak does.
func (p *mapping) addFixed(rule clients.ClaimRule, text, valueType string) {
	value := encode(text)
	number, err := strconv.ParseInt(text, 10, 64)
	switch {
	case text == "":
		return
	case valueType == "boolean":
		value = encode(strings.EqualFold(text, "true"))
	case valueType == "integer" && err == nil:
		value = encode(number)
	case valueType == "json" && json.Valid([]byte(text)):
		value = json.RawMessage(text)
	case valueType != "" && valueType != "string":
		p.row.NoteGap(fmt.Sprintf("the claim %.100q, whose value is not of its type", rule.Claim), fixClaim)
		return
	}
	if strings.Contains(text, "${") {
		p.row.NoteGap(fmt.Sprintf("the placeholder in the claim %.100q is not replaced", rule.Claim), "put its value into the export")
	}
	if rule.List != nil && *rule.List {
		value = encode([]json.RawMessage{value})
	}
	p.add(clients.ClaimRule{Claim: rule.Claim, Value: value, Targets: rule.Targets, Scope: rule.Scope, For: rule.For})
}

// addField adds a rule for a field that only users have here. The client's own tokens get its service account's value.
func (p *mapping) addField(rule clients.ClaimRule, accountValue string) {
	if p.forUsers {
		rule.For = clients.ForUsers
		p.add(rule)
	}
	if p.forItself {
		rule.For = clients.ForClients
		p.addFixed(rule, accountValue, rule.Type)
	}
}

func (p *mapping) convertAttributeMapper(m realmMapper, rule clients.ClaimRule) {
	name, account := m.Config.Text("user.attribute"), p.serviceAccountOf(p.client)
	rule.Type = m.valueType()
	fields := map[string][2]string{ // the source, and the service account's value
		"username": {"username", account.Username}, "email": {"email", account.Email},
		"firstName": {"given_name", account.FirstName}, "lastName": {"family_name", account.LastName},
	}

	if m.ProtocolMapper == propertyMapper && name != "" {
		name = strings.ToLower(name[:1]) + name[1:]
		fields["id"] = [2]string{"sub", account.ID}
		fields["emailVerified"] = [2]string{"email_verified", strconv.FormatBool(account.EmailVerified)}
		if name == "emailVerified" {
			rule.Type = cmp.Or(rule.Type, "string")
			p.addFixed(rule, "false", m.valueType()) // for users without an address; the later rule wins
		}
	} else {
		rule.List = new(m.Config.IsOn("multivalued"))
		fields["locale"] = [2]string{"locale", cmp.Or(account.Attributes["locale"]...)}
		fields["phoneNumber"] = [2]string{"phone_number", cmp.Or(account.Attributes["phoneNumber"]...)}
	}

	if m.aggregates() && !p.isAggregated(name) {
		p.row.NoteGap(fmt.Sprintf("the values of groups in the claim %.100q, because another mapper must not show them", rule.Claim), fixClaim)
	}

	rule.Source = fields[name][0]
	switch {
	case rule.Claim == "updated_at": // checkRealm reports it
	case name == "email" && rule.Claim == "email":
		rule.Source = clients.SourceAnyEmail
		rule.List = nil
		p.addField(rule, account.Email)
	case rule.Source != "":
		if name == "email" && p.forUsers {
			p.row.NoteGap(fmt.Sprintf("the claim %.100q for users whose email address is not verified", rule.Claim), "set email_verified where you trust the address")
		}
		p.addField(rule, fields[name][1])
	case m.ProtocolMapper == attributeMapper:
		rule.Source = clients.AttributeSource + storedNameOf(name)
		p.add(rule)
	default:
		p.noteLost(m)
	}
}

// addGroups adds a rule for groups, unless a slash in a name would make one group look like another.
func (p *mapping) addGroups(rule clients.ClaimRule) {
	for _, lineage := range p.lineages {
		if rule.LastSegment && strings.Contains(lineage[0].Name, "/") {
			p.row.NoteGap(fmt.Sprintf("the claim %.100q, because the name of a group has a slash", rule.Claim), "rename the group in Keycloak")
			return
		}
	}
	p.add(rule)
}

func (p *mapping) convertNoteMapper(m realmMapper, rule clients.ClaimRule) {
	switch note := m.Config.Text("user.session.note"); {
	case slices.Contains([]string{"auth_time", "client_id", "clientHost", "clientAddress"}, rule.Claim): // set anyway, or reported for all
	case note == "clientId" || note == "client_id":
		rule.Source = "client_id"
		rule.For = clients.ForClients
		p.add(rule)
		if p.forItself {
			p.noteIntrospected(rule)
		}
	default:
		p.noteLost(m)
	}
}

func (p *mapping) convertRoleMapper(m realmMapper, rule clients.ClaimRule) {
	const anyClient = "${client_id}"
	if !m.Config.IsOn("multivalued") {
		rule.List = new(false)
		p.row.NoteGap(fmt.Sprintf("the claim %.100q has the first of the roles; Keycloak picks any", rule.Claim), "set list in its rule to get all")
	}

	if m.ProtocolMapper == realmRoleMapper {
		rule.Source = clients.SourceRealmRoles
		rule.Prefix = m.Config.Text("usermodel.realmRoleMapping.rolePrefix")
		p.addRoles(rule, func(ref roleRef) bool { return ref.client == "" })
		return
	}

	claim, owner := m.Config.Text("claim.name"), m.Config.Text("usermodel.clientRoleMapping.clientId")
	prefix := m.Config.Text("usermodel.clientRoleMapping.rolePrefix")
	rule.Source = clients.SourceClientRoles
	rule.Prefix = prefix
	isClientRole := func(ref roleRef) bool { return ref.client != "" }
	addOwner := func(id string) {
		rule.Claim = convertClaimName(strings.ReplaceAll(claim, anyClient, strings.ReplaceAll(id, ".", `\.`)))
		rule.StripPrefix = id + "/"
		rule.Prefix = strings.ReplaceAll(prefix, anyClient, id)
		p.addRoles(rule, func(ref roleRef) bool { return ref.client == id })
	}

	switch parent, isUsual := strings.CutSuffix(claim, "."+anyClient+".roles"); {
	case owner != "":
		addOwner(owner)
	case isUsual && rule.List == nil && !strings.Contains(parent+prefix, anyClient):
		rule.Claim = convertClaimName(parent)
		rule.Source = clients.SourceResourceAccess
		p.addRoles(rule, isClientRole)
	case !strings.Contains(claim+prefix, anyClient):
		rule.LastSegment = true
		p.addRoles(rule, isClientRole)
	default:
		var owners []string
		for ref := range p.roles {
			if isClientRole(ref) {
				owners = append(owners, ref.client)
			}
		}
		for _, id := range importer.SortedSet(owners) {
			addOwner(id)
		}
	}
}

// addRoles adds a rule for roles, limited to those that the client may see. isRead tells which roles the rule reads.
func (p *mapping) addRoles(rule clients.ClaimRule, isRead func(roleRef) bool) {
	// Every tenant has roles that look like the realm's, such as admin. Those of clients can be too many to list without need.
	showsOthers := rule.Source == clients.SourceRealmRoles || p.hasOwnClientRoles
	renamed := p.listRenamedRoles()
	if *p.client.FullScopeAllowed && !showsOthers && len(renamed) == 0 {
		p.add(rule)
		return
	}

	shown := map[roleRef]bool{}
	addOnly := func(refs []roleRef, scope string) {
		limited := rule
		for _, ref := range p.expandRoles(refs) {
			wanted := isRead(ref) && !shown[ref] && !slices.Contains(renamed, strings.TrimPrefix(ref.client+"."+ref.name, "."))
			if wanted && p.roles[ref].IsUsable() {
				limited.Only = append(limited.Only, p.roles[ref].Name)
				shown[ref] = scope == rule.Scope
			}
		}

		limited.Only = importer.SortedSet(limited.Only)
		limited.Scope = scope
		if len(limited.Only) > 0 {
			p.add(limited)
		}
	}

	if *p.client.FullScopeAllowed {
		p.row.NoteGap("its tokens show only the imported roles, so that no other role passes for one of them", "add each new role to only in its claim_rules")
	}
	addOnly(p.listVisibleRoles(rule.Scope), rule.Scope)
	for _, scope := range p.allowed {
		if rule.Scope == "" {
			addOnly(p.mappedRolesOf("", scope), scope)
		}
	}
}

// listVisibleRoles returns the roles that the client's tokens with this scope, or all for "", may show.
func (p *mapping) listVisibleRoles(scope string) []roleRef {
	refs := slices.Concat(p.mappedRolesOf(p.client.ClientID, ""), p.mappedRolesOf("", scope))
	for _, name := range p.client.DefaultClientScopes {
		refs = append(refs, p.mappedRolesOf("", name)...)
	}
	for ref := range p.roles {
		if *p.client.FullScopeAllowed || ref.client == p.client.ClientID {
			refs = append(refs, ref)
		}
	}
	return refs
}

// listRenamedRoles returns the roles, as ROLE or CLIENT.ROLE, that Keycloak does not show under their own names.
func (p *mapping) listRenamedRoles() (names []string) {
	for _, mappers := range p.mappers {
		for _, m := range mappers {
			if m.ProtocolMapper == roleNameMapper {
				names = append(names, m.Config.Text("role"))
			}
		}
	}
	return names
}

func (m realmMapper) audience() string {
	return cmp.Or(m.Config.Text("included.client.audience"), m.Config.Text("included.custom.audience"))
}

func (c *realmClient) isLightweight() bool {
	return c.isOn("client.use.lightweight.access.token.enabled")
}

// audiencesOf returns the audiences that a scope adds for all of its clients, since here it cannot tell them apart.
func (k *converter) audiencesOf(scope string) []string {
	mappers := k.realm.findScope(scope).ProtocolMappers
	audiences := listAudiences(mappers, false)
	isLightweightUser := func(c realmClient) bool {
		return c.isLightweight() && slices.Contains(slices.Concat(c.DefaultClientScopes, c.OptionalClientScopes), scope)
	}
	if !slices.ContainsFunc(k.realm.Clients, isLightweightUser) {
		return audiences
	}
	kept := listAudiences(mappers, true)
	return slices.DeleteFunc(audiences, func(audience string) bool { return !slices.Contains(kept, audience) })
}

// listAudiences returns the valid audiences that mappers add to access tokens.
func listAudiences(mappers []realmMapper, isLightweight bool) []string {
	var audiences []string
	for _, m := range mappers {
		if m.ProtocolMapper == audienceMapper && slices.Contains(m.listTargets(isLightweight), accessToken) &&
			oauth.ValidAudience(m.audience()) {
			audiences = append(audiences, m.audience())
		}
	}
	return importer.SortedSet(audiences)
}

func (p *mapping) convertAudienceMapper(m realmMapper, rule clients.ClaimRule) {
	audience := m.audience()
	switch inToken := slices.Contains(rule.Targets, accessToken); {
	case audience == "":
		return
	case !oauth.ValidAudience(audience):
		p.row.NoteGap(fmt.Sprintf("the audience %.200q, which is no valid name here", audience), importer.FixAudience)
	case inToken && rule.Scope == "": // otherwise the scope brings it
		p.audiences = append(p.audiences, audience)
	case inToken && isStandardScope(rule.Scope):
		p.row.NoteGap(fmt.Sprintf("the audience %.200q of the scope %s, which all clients share here", audience, rule.Scope), importer.FixAudience)
	case inToken && !slices.Contains(p.audiencesOf(rule.Scope), audience):
		what := fmt.Sprintf("the audience %.200q of the scope %s, in which lightweight and full tokens differ", audience, rule.Scope)
		p.row.NoteGap(what, importer.FixAudience)
	case !inToken && slices.Contains(rule.Targets, introspection):
		p.row.NoteGap(fmt.Sprintf("the audience %.200q for introspection alone", audience), importer.FixAudience)
	}
	if slices.Contains(rule.Targets, idToken) && p.forUsers && audience != p.client.ClientID {
		p.row.NoteGap(fmt.Sprintf("the audience %.200q in ID tokens", audience), "let the application send its access token there")
	}
}

// convertRoleAudiences makes each other client an audience of the tokens that show one of its roles.
func (p *mapping) convertRoleAudiences(rule clients.ClaimRule) {
	if slices.Contains(rule.Targets, accessToken) {
		rule.Claim = "aud"
		rule.Source = clients.SourceRoleClients
		rule.Targets = []string{accessToken}
		p.addRoles(rule, func(ref roleRef) bool { return ref.client != "" && ref.client != p.client.ClientID })
	}
}

// checkUserinfo reports the claims that a standard scope releases here, although the realm has no mapper for them.
func (p *mapping) checkUserinfo() {
	for _, scope := range [][]string{
		{"profile", "name", "given_name", "family_name", "preferred_username", "locale"}, {"email", "email", "email_verified"},
		{"phone", "phone_number", "phone_number_verified"},
	} {
		unmapped := slices.DeleteFunc(scope[1:], func(claim string) bool {
			return slices.ContainsFunc(p.rules, func(r clients.ClaimRule) bool { return r.Claim == claim && slices.Contains(r.Targets, userinfo) })
		})
		if len(unmapped) > 0 && slices.Contains(p.allowed, scope[0]) && p.realm.findScope(scope[0]) != nil {
			p.row.NoteGap(fmt.Sprintf("with the scope %s, userinfo also has %q", scope[0], unmapped), "take the scope away if the client must not see them")
		}
	}
}

// listOrigins returns the client's web origins. "+" stands for those of its redirect URIs, and so does a missing list.
func (c *realmClient) listOrigins() []string {
	origins := slices.DeleteFunc(slices.Clone(c.WebOrigins), func(origin string) bool {
		return origin == "+" || strings.Contains(origin, "@") // a URL's password must not get into tokens
	})
	for _, address := range c.RedirectURIs {
		parts := strings.SplitN(c.resolveURL(address), "/", 4) // a wildcard as the port is no valid URL
		fromRedirects := slices.Contains(c.WebOrigins, "+") || c.WebOrigins == nil && !strings.HasPrefix(address, "/")
		if fromRedirects && len(parts) > 2 && slices.Contains([]string{"http:", "https:"}, parts[0]) {
			origins = append(origins, strings.Join(parts[:3], "/"))
		}
	}
	return importer.SortedSet(origins)
}

// listReaders returns the realm's attribute mappers by the name of their attribute.
func (r *Realm) listReaders() (readers map[string][]realmMapper) {
	collect := func(mappers []realmMapper) {
		for _, m := range mappers {
			if m.ProtocolMapper == attributeMapper {
				readers = appendAt(readers, m.Config.Text("user.attribute"), m)
			}
		}
	}
	for i := range r.Clients {
		collect(r.Clients[i].ProtocolMappers)
	}
	for _, scope := range r.ClientScopes {
		collect(scope.ProtocolMappers)
	}
	return readers
}
