package fsm

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// growsWithTenant is the short list of commands that may read more rows in a larger tenant, with the reason. Only operators and
// administrators can cause them.
var growsWithTenant = map[command.Kind]string{
	command.KindResetClock:             "it corrects the times in all records",
	command.KindReportLostHistory:      "it repeats the events that gateways may have lost",
	command.KindPutCrossAppRule:        "it counts the rules, of which a tenant has at most 1,000",
	command.KindPutTenant:              "its settings concern all API keys, of which it reviews the first 256",
	command.KindReviewAPIKeys:          "it reviews the next 512 API keys",
	command.KindPutIdentityProvider:    ownersMayFollow,
	command.KindDeleteIdentityProvider: ownersMayFollow,
	command.KindPutUserStore:           ownersMayFollow,
	command.KindDeleteUserStore:        ownersMayFollow,
	command.KindPutKerberosRealm:       ownersMayFollow,
	command.KindDeleteKerberosRealm:    ownersMayFollow,
}

const ownersMayFollow = "any owner of an application, an agent or an API key may be one of its users"

// settingsInMemory lists the tables that any command may go through. They are in memory, and a tenant has at most maxRegistered of each.
var settingsInMemory = []string{"scope", "role", "group"}

// tenantPart is a part of the default tenant that has some records of every common kind, and shares none with other parts.
type tenantPart int

func (p tenantPart) name(what string) string { return fmt.Sprintf("%s-%d", what, p) }

func (p tenantPart) names(what ...string) (all []string) {
	for _, one := range what {
		all = append(all, p.name(one))
	}
	return all
}

// application returns an ID of the form that applications have.
func (p tenantPart) application() string { return strings.Repeat("a", 16) + string(rune('a'+p)) }

func (p tenantPart) holder() string { return "app/" + p.application() }

func (p tenantPart) user(name string, roles, groups []string) *state.User {
	return &state.User{Tenant: "default", Id: p.name(name), Username: p.name(name), Key: p.name(name), Roles: roles, Groups: groups}
}

func (p tenantPart) api(name string) *state.API {
	return &state.API{
		Tenant: "default", Name: p.name(name), Context: "/" + p.name(name), EveryKeyManager: true, Owner: state.ClientOwner + p.name("service"),
		Audience: p.names(name), NormalAudience: p.names(name), Scopes: p.names("read"),
		Subscription: state.SelfService, SubscriptionRole: p.name("clerk"),
	}
}

func (p tenantPart) key(id, manager string, managerID uint64) *command.PutApplicationKey {
	k := applicationKey(p.name(id), manager, managerID)
	k.Application = p.application()
	k.CheckedScopes = p.names("read")
	return &command.PutApplicationKey{Key: k}
}

// commands returns the commands that create the part. manager is the ID of the key manager "elsewhere".
func (p tenantPart) commands(manager uint64) []command.Command {
	const tenant = "default"
	service, key := client(p.name("service")), client(p.name("key"))
	service.Approval = &state.Approval{By: "ops"}
	service.Roles = p.names("clerk")
	service.Groups = p.names("staff")
	service.Scopes = p.names("read")
	service.Resources = p.names("resource")
	service.OnlyRoles = p.names("clerk")
	service.AccessTokenLifetime = 7200 + int64(p)

	key.Application = p.application()
	key.Scopes = nil

	agent := agentCommand(p.name("agent"))
	agent.Client.Agent.ExpiresAt = seconds(1_000_000)
	agent.Client.Agent.Owner = p.name("owner")
	agent.Client.Scopes = p.names("read")

	apiKey := putAPIKeyCommand(p.name("api-key"), p.name("read"))
	apiKey.Key.Application = p.application()
	apiKey.Key.Apis = p.names("orders")
	rule := crossAppRule(p.name("rule"), p.name("service"))

	return []command.Command{
		&command.PutRole{Role: &state.Role{Tenant: tenant, Name: p.name("clerk")}},
		&command.PutRole{Role: &state.Role{Tenant: tenant, Name: p.name("boss")}},
		&command.PutRole{Role: &state.Role{Tenant: tenant, Name: p.name("unused")}},
		&command.PutGroup{Group: &state.Group{Tenant: tenant, Name: p.name("staff"), Roles: p.names("clerk")}},
		&command.PutScope{Scope: &state.Scope{Tenant: tenant, Name: p.name("read"), Roles: p.names("clerk", "boss"), Api: p.name("orders")}},
		&command.PutScope{Scope: &state.Scope{Tenant: tenant, Name: p.name("all"), Includes: p.names("read")}},
		&command.PutUser{User: p.user("owner", p.names("clerk"), nil)},
		&command.PutUser{User: p.user("member", nil, p.names("staff"))},
		&command.PutClient{Client: service},
		&command.PutClient{Client: client(p.name("deleted"))},
		&command.DeleteClient{Tenant: tenant, Id: p.name("deleted")},
		&command.PutAPI{Api: p.api("orders")},
		&command.PutAPI{Api: p.api("deleted")},
		&command.DeleteAPI{Tenant: tenant, Name: p.name("deleted")},
		&command.PutApplication{Application: &state.Application{Tenant: tenant, Id: p.application(), Owner: p.name("owner")}},
		&command.RequestSubscription{Tenant: tenant, Api: p.name("orders"), Application: p.application()},
		&command.PutClient{Client: key},
		p.key("key", state.ResidentKeyManager, 0),
		p.key("foreign", "elsewhere", manager),
		agent,
		apiKey,
		&command.PutCrossAppRule{Rule: rule},
		&command.PutConsent{Consent: &state.Consent{Tenant: tenant, User: p.name("member"), ClientId: p.name("key"), Scopes: p.names("read")}},
		&command.PutCredential{Credential: testCredential(p.name("member"), p.name("totp"), "totp")},
		&command.Consume{Tenant: tenant, ValueKind: "jti", Id: p.name("jti"), ExpiresAt: seconds(1_000_000)},
		revocation("subject", p.name("gone"), 0, seconds(1_000_000)),
	}
}

// addParts fills the default tenant with that many parts, in one entry.
func (n *testNode) addParts(count int) {
	n.t.Helper()
	n.must(&command.PutKeyManager{KeyManager: keyManager("elsewhere")})
	m := n.View().KeyManager("default", "elsewhere")
	var all []command.Command
	for p := range tenantPart(count) {
		all = append(all, p.commands(m.GetId())...)
	}
	for i, r := range n.do(all...) {
		require.Equal(n.t, command.Accepted, r.Reject, "%T, which fills the tenant", all[i])
	}
}

// flatCase is a command whose reads are counted. The tenant is filled after the commands in before.
type flatCase struct {
	name   string
	before []goldenCase
	make   command.Command
}

// actsOnFirstPart returns commands that take something away, and so have to find who is affected.
func actsOnFirstPart() map[string]command.Command {
	const tenant, p = "default", tenantPart(0)
	const filled = 3 // the index of the entry that has created the part
	scope := func(name string, expect uint64, roles ...string) *command.PutScope {
		return &command.PutScope{Scope: &state.Scope{Tenant: tenant, Name: p.name(name), Roles: roles, Api: p.name("orders")}, Expect: expect}
	}

	moved, disabled, narrowed := p.api("orders"), p.user("owner", p.names("clerk"), nil), client(p.name("service"))
	moved.Audience = p.names("new")
	moved.NormalAudience = p.names("new")
	disabled.Disabled = true
	narrowed.OnlyRoles = p.names("boss")
	withScope := p.api("new")
	withScope.Scopes = p.names("new")
	blocked := &state.Subscription{Tenant: tenant, Api: p.name("orders"), Holder: p.holder(), Blocked: true}
	handedOver := &state.Application{Tenant: tenant, Id: p.application(), Owner: p.name("member")}

	return map[string]command.Command{
		"delete an API":             &command.DeleteAPI{Tenant: tenant, Name: p.name("orders")},
		"undelete an API":           &command.Undelete{Tenant: tenant, RecordKind: state.BinAPI, Id: p.name("deleted"), Expect: filled},
		"change an audience":        &command.PutAPI{Api: moved, Expect: filled},
		"create an API and a scope": &command.PutAPI{Api: withScope, NewScopes: []*state.Scope{scope("new", 0, p.name("boss")).GetScope()}},
		"delete an application":     &command.DeleteApplication{Tenant: tenant, Id: p.application()},
		"hand over an application":  &command.PutApplication{Application: handedOver, Expect: filled},
		"revoke an application":     revocation("application", p.application(), 0, seconds(7200)),
		"delete an owning client":   &command.DeleteClient{Tenant: tenant, Id: p.name("service")},
		"admit fewer users":         &command.PutClient{Client: narrowed, Expect: filled},
		"disable an owner":          &command.PutUser{User: disabled, Expect: filled},
		"take an owner's role":      &command.PutUser{User: p.user("owner", nil, nil), Expect: filled},
		"delete an owner":           &command.DeleteUser{Tenant: tenant, Id: p.name("owner")},
		"block a subscription":      &command.PutSubscription{Subscription: blocked},
		"delete a subscription":     &command.DeleteSubscription{Tenant: tenant, Api: p.name("orders"), Holder: p.holder()},
		"create a scope":            scope("new", 0),
		"create a scope with roles": scope("new", 0, p.name("boss")),
		"narrow a scope":            scope("read", filled, p.name("boss")),
		"give a scope a first role": scope("all", filled, p.name("boss")),
		"delete a role":             &command.DeleteRole{Tenant: tenant, Name: p.name("clerk"), Force: true},
		"delete an unused role":     &command.DeleteRole{Tenant: tenant, Name: p.name("unused")},
		"take a group's role":       &command.PutGroup{Group: &state.Group{Tenant: tenant, Name: p.name("staff")}, Expect: filled},
		"delete a group":            &command.DeleteGroup{Tenant: tenant, Name: p.name("staff")},
		"suspend the tenant":        &command.PutTenant{Tenant: &state.Tenant{Id: tenant, Disabled: true}, Expect: 1},
	}
}

// flatCases returns the golden cases, which cover every kind of command, and actsOnFirstPart.
func flatCases() (cases []flatCase) {
	golden := goldenCases()
	for _, g := range golden[1:] { // there is no tenant before the bootstrap
		c := flatCase{name: g.name, make: g.make}
		for name := range strings.FieldsSeq(g.after) {
			c.before = append(c.before, golden[slices.IndexFunc(golden, func(other goldenCase) bool { return other.name == name })])
		}
		cases = append(cases, c)
	}
	acts := actsOnFirstPart()
	for _, name := range slices.Sorted(maps.Keys(acts)) {
		cases = append(cases, flatCase{name: name, before: golden[:1], make: acts[name]})
	}
	return cases
}

// countReads applies a case in a tenant with that many parts. It returns the rows that its command has read, by table.
func countReads(t *testing.T, c flatCase, parts int) (rows map[string]int, verdict command.Reject) {
	t.Helper()
	o := smallStoreOptions()
	o.FS = vfs.NewMem()
	var counted map[string]int // nil while nothing is counted
	o.OnRead = func(table byte) {
		if counted != nil {
			counted[state.TableByNumber(table).Name]++
		}
	}
	n := openNodeIn(t, t.TempDir(), o)
	for _, g := range c.before {
		n.applyRaw(entryOf(t, g))
	}
	n.addParts(parts)
	counted = map[string]int{}
	verdict = n.applyOne(c.make).Reject
	rows, counted = counted, nil
	for _, table := range settingsInMemory {
		delete(rows, table)
	}
	return rows, verdict
}

// TestCommandsReadNoMoreInALargerTenant keeps a command's work in proportion to the records that it changes. All writes of the
// cluster wait for it. If a command fails here, let it find its records by a state.Lookup.
func TestCommandsReadNoMoreInALargerTenant(t *testing.T) {
	t.Parallel()
	accepted, grown := map[command.Kind]bool{command.KindBootstrap: true}, map[command.Kind]bool{}
	acts := actsOnFirstPart()
	for _, c := range flatCases() {
		t.Run(c.name, func(t *testing.T) {
			small, verdict := countReads(t, c, 1)
			large, _ := countReads(t, c, 3)

			kind := c.make.Kind()
			accepted[kind] = accepted[kind] || verdict == command.Accepted
			if acts[c.name] != nil {
				assert.Equal(t, command.Accepted, verdict)
			}

			deletesAllAPIKeys := c.name == "revoke_tenant_whole"
			if growsWithTenant[kind] == "" && !deletesAllAPIKeys {
				assert.Equal(t, small, large, "the rows that %T reads, by table", c.make)
			}
			grown[kind] = grown[kind] || !maps.Equal(small, large)
		})
	}

	if len(grown) < 2 { // -run has selected one case
		return
	}

	for kind := range command.Kind(1 << 12) {
		c, err := command.New(kind, command.Version)
		if err == nil && kind != command.KindIndexAudit { // that needs a full block of audit rows, and reads only the log's end
			assert.True(t, accepted[kind], "no case of %T is accepted, so its work is not counted", c)
		}
		assert.False(t, growsWithTenant[kind] != "" && !grown[kind], "%T is flat, so take it off the list", c)
	}
}

// newNodeWithRoleHolders returns a node with two parts of a tenant, and so many further users with the first part's role.
func newNodeWithRoleHolders(t *testing.T, level uint32, holders int) *testNode {
	const p = tenantPart(0)
	n := newEmptyNode(t)
	n.must(bootstrapAtLevel(level))
	n.addParts(2)
	var users []command.Command
	for i := range holders {
		users = append(users, &command.PutUser{User: p.user(fmt.Sprint(i), p.names("clerk"), nil)})
	}
	n.do(users...)
	return n
}

func TestADeletedRoleEndsItsHoldersTokensInAndBehindTheFirstBatch(t *testing.T) {
	t.Parallel()
	const p = tenantPart(0)
	n := newNodeWithRoleHolders(t, command.Level, holdersPerBatch+1)
	head := n.View().Head()
	n.must(actsOnFirstPart()["delete a role"])

	isRevoked := func(marker string) bool {
		_, ok := n.View().IsRevoked("default", "", state.MarkerKind, marker, head, 0)
		return ok
	}
	lost := state.NeedOfScope(p.name("read"))
	for i := range holdersPerBatch + 1 {
		assert.True(t, isRevoked(lost.MarkerOf(p.name(fmt.Sprint(i)))), "those of holder %d", i)
	}
	assert.True(t, isRevoked(lost.MarkerOf(p.name("member"))), "those of a member of a group with the role")
	assert.True(t, isRevoked(lost.MarkerOf(p.name("key"))), "those of an application whose owner has lost it")
	assert.False(t, isRevoked(state.RolesMarker), "those that rest on any role")
}

func TestOneRevocationReplacesThoseOfManyRoleHolders(t *testing.T) {
	t.Parallel()
	const p = tenantPart(0)
	acts := actsOnFirstPart()
	for _, c := range []struct {
		act     string
		level   uint32
		holders int
	}{
		{"narrow a scope", command.Level, maxRoleHolders},
		{"delete a role", command.Level, holdersPerBatch + maxRoleHolders}, // the first batch loses the role before the others are counted
		{"delete a role", 1, maxRoleHolders},
	} {
		t.Run(fmt.Sprint(c.act, " at level ", c.level), func(t *testing.T) {
			n := newNodeWithRoleHolders(t, c.level, c.holders)
			head := n.View().Head()
			n.must(acts[c.act])

			wantsRolesMarker := c.act == "delete a role"
			isRevoked := func(marker string) bool {
				_, ok := n.View().IsRevoked("default", "", state.MarkerKind, marker, head, 0)
				return ok
			}
			lost := state.NeedOfScope(p.name("read"))
			assert.True(t, isRevoked(state.ScopeMarker(p.name("read"))), "all users' tokens with the scope")
			assert.False(t, isRevoked(lost.MarkerOf(p.name("member"))), "those of one user")
			assert.True(t, isRevoked(lost.MarkerOf(p.name("key"))), "those of an application whose owner has lost it")
			assert.False(t, isRevoked(state.ScopeMarker(tenantPart(1).name("read"))), "those with another scope")
			assert.Equal(t, wantsRolesMarker, isRevoked(state.RolesMarker), "those that rest on any role")
			assert.Equal(t, wantsRolesMarker, isRevoked(state.ManyScopesMarker), "those with many scopes of other APIs")
		})
	}
}

func TestAScopeThatNoTokenCanHaveEndsNoTokenWithOtherScopes(t *testing.T) {
	t.Parallel()
	n := newEmptyNode(t)
	n.must(bootstrap())
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "default", Settings: state.NewTenantSettings()}, Expect: 1})
	n.addRole("clerk")
	head := n.View().Head()
	n.must(&command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "new", Roles: []string{"clerk"}, Api: "orders"}})
	isRevoked := n.View().Revocation("default", "", state.MarkerKind, state.ScopeMarker("new"), 0).Seq != 0
	assert.True(t, isRevoked)
	assert.Equal(t, head+1, n.View().Head())
}

func TestTheTenantsLongestLifetimeFollowsItsClients(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	put := func(id string, access, refresh int64) {
		old := n.View().Client("default", id)
		c := &state.Client{Tenant: "default", Id: id, AccessTokenLifetime: access, RefreshTokenLifetime: refresh}
		n.must(&command.PutClient{Client: c, Expect: old.GetGeneration()})
	}
	want := func(what string, access, all int64) {
		t.Helper()
		assert.Equal(t, access, n.View().LongestTenantAccessLifetime("default"), what)
		assert.Equal(t, all, n.View().LongestTenantLifetime("default"), what)
	}
	want("only short ones", state.DefaultLifetime, state.DefaultLifetime)
	put("a", 7200, 0)
	put("b", 7200, 0)
	put("c", 9000, 100_000)
	want("the longest counts", 9000, 100_000)
	put("c", 60, 60)
	want("its tokens are still out", 9000, 100_000)
	n.must(&command.DeleteClient{Tenant: "default", Id: "c"})
	n.must(&command.DeleteClient{Tenant: "default", Id: "b"})
	want("the tokens of deleted clients are revoked", 7200, 7200)
	assert.EqualValues(t, state.DefaultLifetime, n.View().LongestTenantLifetime("nobody"))
}
