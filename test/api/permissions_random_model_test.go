package api

import "slices"

// powerModel is a reference model of permissions. TestAccessMatchesModelAfterRandomChanges compares a real node with it after each step
// of a random sequence. The rules are:
//   - A token is active until it, its client or its user is revoked or disabled. Revoking a token also
//     revokes the tokens exchanged from it, unless a client has only renewed its own. A suspended tenant's tokens are inactive.
//   - An enabled client gets tokens at its own tenant. A shared client also gets tokens at a tenant that
//     accepts its application.
//   - A user needs the role clerk to get the scope pay, and the role admin to get keyraft:admin. Losing the
//     role revokes her tokens with that scope.
//   - A client can exchange its own active tokens, for scopes that the token has and the user may still get.
//   - A client can introspect its own tokens. With "any", it can introspect all tokens of the granting
//     tenant.
//   - A client can revoke its own tokens.
//   - Reading a tenant's records requires an active token of that tenant with keyraft:admin.
//   - Only the tenant's administrators can change a registration. The client's secret is not enough.
type powerModel struct {
	suspended map[string]bool // tenants
	off       map[string]bool // disabled clients and users, as "tenant/name"
	roles     map[string]bool // as "tenant/user/role"
	share     string          // of the application of the first tenant: "", "offered" or "active"
	sees      map[string]bool // clients that may see any token, as "tenant/name"
	tokens    []*powerToken
}

// powerToken is an issued access token in the model.
type powerToken struct {
	text, name           string
	tenant, client, user string // user is "" in a client's own token
	scopes               []string
	source               *powerToken // the token that it was exchanged from, or nil
	ended                bool
}

// roleOf maps each restricted scope to its required role.
var roleOf = map[string]string{"pay": "clerk", "keyraft:admin": "admin"}

func (m *powerModel) isActive(t *powerToken) bool { return !t.ended && !m.suspended[t.tenant] }

func (m *powerModel) userMay(tenant, user, scope string) bool {
	role := roleOf[scope]
	return user == "" || role == "" || m.roles[tenant+"/"+user+"/"+role]
}

// getsToken reports whether a client can get a token at a tenant. An empty user means the client itself.
func (m *powerModel) getsToken(tenant, client, user, scope string) bool {
	isEnabled := !m.suspended[tenant] && !m.off[tenant+"/"+client] && !m.off[tenant+"/"+user]
	return isEnabled && m.userMay(tenant, user, scope) &&
		(client != sharedClient || tenant == "a" || m.share == "active")
}

func (m *powerModel) canExchange(tenant, client string, t *powerToken, scope string) bool {
	holdsScope := m.isOwn(tenant, client, t) && m.isActive(t) && slices.Contains(t.scopes, scope)
	return m.getsToken(tenant, client, t.user, scope) && holdsScope
}

func (m *powerModel) isOwn(tenant, client string, t *powerToken) bool {
	return t.tenant == tenant && t.client == client
}

func (m *powerModel) seesActive(tenant, client string, t *powerToken) bool {
	isVisible := t.client == client || m.sees[tenant+"/"+client]
	return m.isActive(t) && t.tenant == tenant && isVisible
}

func (m *powerModel) canRead(tenant string, t *powerToken) bool {
	isAdminToken := t.tenant == tenant && t.user != "" && slices.Contains(t.scopes, "keyraft:admin")
	return m.isActive(t) && isAdminToken
}

// revokeMatching revokes the tokens for which ends is true, and those that were exchanged from them.
func (m *powerModel) revokeMatching(ends func(*powerToken) bool) {
	for _, t := range m.tokens {
		for link := t; link != nil; link = link.source {
			t.ended = t.ended || ends(link)
			if link.user == "" { // a client has renewed its own token
				break
			}
		}
	}
}
