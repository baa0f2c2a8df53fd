package fsm

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func tenantToken(tenant, id string) *command.PutTenantToken {
	return &command.PutTenantToken{
		Hash: digest("token " + tenant + " " + id), Token: &state.AdminToken{Id: id, Tenant: tenant, Name: "for tests", CreatedAt: t0},
	}
}

// tenantCommand draws a command that creates, deletes or administers a second tenant.
func (d commandGen) tenantCommand(id string) command.Command {
	switch rapid.IntRange(0, 6).Draw(d.T, "tenant command") {
	case 0:
		return &command.DeleteTenant{
			Id: d.pick("tenant's id", "t2", "t2", "default", "no"), Force: d.flag("force"), Expect: d.generation() % 3,
			TokensEnd: d.expiry(), Abandon: d.flag("abandon"),
		}
	case 1, 2:
		return &command.EraseTenant{
			Id: "t2", Limit: uint32(d.smallNumber()), Last: d.flag("last"), Rows: [][]byte{[]byte(id)}, Settle: d.flag("settle"),
		}
	case 3:
		c := tenantToken(d.tenant(), id)
		c.Token.ExpiresAt = max(0, d.expiry()) % maxClock
		return c
	case 4:
		return &command.DeleteTenantToken{Tenant: d.tenant(), Id: id}
	default:
		return &command.PutTenant{Expect: d.generation(), Tenant: &state.Tenant{Id: "t2", Disabled: d.flag("disabled"),
			Hosts: rapid.SliceOfN(rapid.SampledFrom([]string{"a.example", "b.example"}), 0, 2).Draw(d.T, "hosts")}}
	}
}

func TestTrustInAHostEndsWhenItsTenantGivesItUp(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	acme := n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme", Hosts: []string{"kept.example", "left.example"}}})
	ends := map[string]bool{"https://left.example": true, "https://left.example.org": false, "https://kept.example": false}
	for issuer := range ends {
		n.must(&command.PutTrustedIssuer{Issuer: testIssuer(issuer, 0)})
	}
	n.must(&command.PutTenant{Expect: acme.Generation, Tenant: &state.Tenant{Id: "acme", Hosts: []string{"kept.example"}}})
	for issuer, want := range ends {
		assert.Equal(t, want, n.View().TrustedIssuer("default", issuer).GetDisabled(), issuer)
	}
}

// TestHostsBelongToOneTenant checks that hosts are unique across tenants, and tests the other tenant
// validation rules.
func TestHostsBelongToOneTenant(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	put := func(id string, expect uint64, hosts ...string) *command.PutTenant {
		return &command.PutTenant{Expect: expect, Tenant: &state.Tenant{Id: id, Hosts: hosts}}
	}
	first := n.must(put("acme", 0, "login.acme.example", "id.acme.example"))
	n.mustReject(put("globex", 0, "id.acme.example"), command.Conflict)
	n.mustReject(put("globex", 0, "a.example", "a.example"), command.Invalid)
	n.mustReject(put("globex", 0, ""), command.Invalid)
	n.mustReject(put("globex", 0, strings.Split(strings.Repeat("h ", 17), " ")...), command.Invalid)
	n.mustReject(&command.PutTenant{Tenant: &state.Tenant{Id: "globex", Deletion: &state.TenantDeletion{}}}, command.Invalid)
	n.must(put("acme", first.Generation, "login.acme.example"))
	n.must(put("globex", 0, "id.acme.example"))
	for host, want := range map[string]string{
		"login.acme.example": "acme", "id.acme.example": "globex", "acme.example": "", "": "", strings.Repeat("a", 300): "",
	} {
		got := n.View().TenantByHost([]byte(host))
		assert.Equal(t, want, got, "%.40q", host)
	}
	assert.NoError(t, n.View().CheckMemory())
}

// TestGatewaysHearOfSuspension checks that suspending or resuming a tenant emits a keys event, which a
// gateway must process before it continues.
func TestGatewaysHearOfSuspension(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	at := n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	assert.Zero(t, at.Seq, "a new tenant has nothing that a gateway must hear of")
	for _, disabled := range []bool{true, false} {
		at = n.must(&command.PutTenant{Expect: at.Generation, Tenant: &state.Tenant{Id: "acme", Disabled: disabled}})
		r := n.View().Revocation("acme", "", "keys", "acme", 0)
		require.NotZero(t, r.Seq, "disabled %v", disabled)
		assert.Equal(t, at.Seq, r.Seq, "disabled %v", disabled)
		assert.Equal(t, n.View().Head(), at.Seq, "disabled %v", disabled)
	}
	r := n.must(&command.PutTenant{Expect: at.Generation, Tenant: &state.Tenant{Id: "acme", DisplayName: "ACME"}})
	assert.Zero(t, r.Seq, "a new name of a tenant is no event")
}

func TestGatewaysDropAllRecordsOfADeletedTenant(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	n.must(forTenantAcme(&command.PutAPI{Api: closedAPI()}))
	known := n.View().Head()
	n.must(&command.DeleteTenant{Id: "acme", Force: true})
	assert.Greater(t, n.View().Counters().Floor, known, "no gateway needs a snapshot")
	log, err := n.View().OpenLog()
	require.NoError(t, err)
	defer log.Close()
	api, err := log.API("acme", "closed")
	require.NoError(t, err)
	assert.Nil(t, api, "the snapshot has it")
}

// forTenantAcme returns a copy of c with the tenant "default" replaced by "acme".
func forTenantAcme(c command.Command) command.Command {
	out := cloneOf(c)
	var walk func(m protoreflect.Message)
	walk = func(m protoreflect.Message) {
		m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
			switch {
			case f.IsList() && f.Kind() == protoreflect.StringKind:
				for l, i := v.List(), 0; i < l.Len(); i++ {
					if l.Get(i).String() == "default" {
						l.Set(i, protoreflect.ValueOfString("acme"))
					}
				}
			case f.IsList() && f.Kind() == protoreflect.MessageKind:
				for l, i := v.List(), 0; i < l.Len(); i++ {
					walk(l.Get(i).Message())
				}
			case f.IsList():
			case f.Kind() == protoreflect.MessageKind:
				walk(v.Message())
			case f.Kind() == protoreflect.StringKind && v.String() == "default":
				m.Set(f, protoreflect.ValueOfString("acme"))
			}
			return true
		})
	}

	walk(out.ProtoReflect())
	return out
}

// mustDeleteTenant removes a tenant as the leader's job does.
func (n *testNode) mustDeleteTenant(id string) {
	n.t.Helper()
	n.must(&command.DeleteTenant{Id: id, Force: true, TokensEnd: seconds(7200)})
	for last := false; ; {
		c := &command.EraseTenant{Id: id, Limit: 3, Last: last}
		if last {
			found, at, err := n.View().SharedTableRows(id, nil, 1000)
			require.NoError(n.t, err, "look for rows")
			require.Nil(n.t, at, "look for rows")
			c.Rows = found
		}
		r := n.must(c)
		if n.View().Tenant(id) == nil {
			return
		}
		last = r.Generation == 0
	}
}

// TestNothingIsLeftOfATenant applies every command in a tenant, deletes the tenant, and searches all keys and
// values for its name. New tables and commands are covered through their golden files.
func TestNothingIsLeftOfATenant(t *testing.T) {
	t.Parallel()
	byName := map[string]goldenCase{}
	for _, g := range goldenCases() {
		byName[g.name] = g
	}

	for _, g := range goldenCases() {
		if strings.Contains(g.after+g.name, "tenant") {
			continue // needs a second tenant, which this test lacks
		}

		t.Run(g.name, func(t *testing.T) {
			t.Parallel()
			n := newEmptyNode(t)
			for _, name := range append(strings.Fields(g.after), g.name) {
				n.applyOne(forTenantAcme(byName[name].make)) // one of them is a refusal
			}
			n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "other"}})
			n.must(tenantToken("acme", "ops"))

			n.mustDeleteTenant("acme")

			err := n.db.Scan(nil, nil, func(key, value []byte) error {
				line, err := dumpRow(key, value)
				last := bytes.Contains(key, []byte("keys")) || strings.Contains(line, `kind:"keys"`) // for gateways that were away
				if !last && (bytes.Contains(key, []byte("acme")) || bytes.Contains(value, []byte("acme"))) {
					t.Errorf("left: %s", line)
				}
				return err
			})
			require.NoError(t, err)
			assert.NoError(t, n.View().CheckMemory())

			n.now = max(n.now, n.View().Clock()) + 8_000_000
			n.must(&command.Expire{UpTo: n.now, Limit: 1000})
			assert.NotContains(t, n.dump(), "acme", "left when its last token has expired")
		})
	}
}

// TestNothingIsWrittenIntoADeletedTenant checks that commands built before a tenant's deletion are rejected
// after it. Otherwise a new tenant with that name would inherit the rows.
func TestNothingIsWrittenIntoADeletedTenant(t *testing.T) {
	t.Parallel()
	for _, g := range goldenCases() {
		c := forTenantAcme(g.make)
		if id := tenantOf(c); id != "acme" || strings.Contains(g.name, "tenant") {
			continue
		}

		for _, isErased := range []bool{false, true} {
			n := newEmptyNode(t)
			n.must(bootstrap())
			n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
			n.must(&command.DeleteTenant{Id: "acme"})
			if isErased {
				n.must(&command.EraseTenant{Id: "acme", Last: true})
			}

			t.Log(g.name, "gone:", isErased)
			n.mustReject(c, command.NotFound)
			require.NoError(t, n.Kill())
		}
	}

	n := newBootedNode(t)
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	owner := client("app")
	owner.Tenant = "acme"
	result := n.must(&command.PutClient{Client: owner})
	tenant := n.View().Tenant("acme")

	n.mustReject(&command.DeleteTenant{Id: "acme"}, command.Conflict)
	n.mustReject(&command.DeleteTenant{Id: "acme", Expect: 1, Force: true}, command.Stale)
	n.mustReject(&command.DeleteTenant{Id: "default", Force: true}, command.Invalid)
	n.mustReject(&command.EraseTenant{Id: "acme"}, command.NotReady)

	n.must(&command.DeleteTenant{Id: "acme", Expect: tenant.GetGeneration(), Force: true})
	n.mustReject(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}}, command.Exists)
	now := n.View().Tenant("acme")
	n.mustReject(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}, Expect: now.GetGeneration()}, command.Disabled)
	n.mustReject(&command.IssueOpaque{Hash: digest("token"), ClientGeneration: result.Generation, TenantGeneration: tenant.GetGeneration(),
		Token: &state.OpaqueToken{Tenant: "acme", Id: "j1", ClientId: "app", ExpiresAt: seconds(600)}}, command.Disabled)
}

// TestGatewaysOfADeletedTenantAreDeleted checks that a gateway credential for only the deleted tenant is deleted too.
// An empty tenant list would mean all tenants.
func TestGatewaysOfADeletedTenantAreDeleted(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	for id, tenants := range map[string][]string{"all": nil, "only": {"acme"}, "both": {"acme", "default"}} {
		n.must(&command.PutGateway{Gateway: &state.Gateway{Id: id, Credential: digest(id), Tenants: tenants}})
	}
	n.mustDeleteTenant("acme")
	assert.Nil(t, n.View().Gateway("only"), "the gateway of the deleted tenant is there")
	both := n.View().Gateway("both")
	all := n.View().Gateway("all")
	assert.Equal(t, []string{"default"}, both.GetTenants())
	assert.NotNil(t, all, "the gateway of all tenants must stay")
	assert.Nil(t, all.GetTenants())
}

// TestDeletingATenantQueuesTheDeletionOfExternalClients checks that deleting a tenant creates pending changes to
// delete its clients at third-party key managers. Only the records needed for that remain.
func TestDeletingATenantQueuesTheDeletionOfExternalClients(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	n.must(forTenantAcme(&command.PutKeyManager{KeyManager: keyManager("okta")}))
	manager := n.View().KeyManager("acme", "okta")
	n.must(forTenantAcme(&command.PutUser{User: testUser("u1", "alice")}))
	n.must(forTenantAcme(&command.PutClient{Client: client("own")}))
	n.must(forTenantAcme(&command.PutApplication{Application: testApplication("a1")}))
	mapped := applicationKey("there before", "okta", manager.GetId())
	mapped.Mapped = true
	mapped.KeyType = "SANDBOX"
	n.must(forTenantAcme(&command.PutApplicationKey{Key: applicationKey("k1", "okta", manager.GetId())}))
	n.must(forTenantAcme(&command.PutApplicationKey{Key: mapped}))
	n.must(forTenantAcme(&command.PutApplication{Application: testApplication("a2")}))
	making := applicationKey("k2", "okta", manager.GetId())
	making.Application = "a2"
	making.ConsumerKey = ""
	making.State = state.KeyPending
	making.Until = n.View().Clock() + 30_000
	n.must(forTenantAcme(&command.PutApplicationKey{Key: making}))
	n.must(forTenantAcme(&command.PutApplicationKey{Key: applicationKey("own", state.ResidentKeyManager, 0)}))

	n.must(&command.DeleteTenant{Id: "acme", Force: true})
	for n.must(&command.EraseTenant{Id: "acme", Limit: 3, Settle: true}).Generation > 0 {
	}
	owed := n.View().PendingChanges("acme")
	require.Len(t, owed, 2, "owed")
	require.Equal(t, "k1", owed[0].GetKeyId(), "owed")
	require.Equal(t, "k1", owed[0].GetKey().GetConsumerKey(), "owed")
	assert.Equal(t, making.GetUntil(), owed[1].GetNextAt())
	assert.Less(t, owed[0].GetNextAt(), making.GetUntil())
	left, err := n.View().CountResources("acme", 10)
	require.NoError(t, err, "what waits for it")
	require.Len(t, left, 1, "what waits for it")
	assert.Equal(t, "key_managers", left[0].Name, "what waits for it")
	now := n.View().Tenant("acme")
	assert.True(t, now.GetDeletion().GetSettling())
	assert.False(t, now.GetDeletion().GetAbandoned())
	tried := cloneOf(owed[0])
	tried.Attempts = 1
	tried.Error = "unreachable"
	n.must(&command.PutPendingChange{Change: tried, Expect: tried.GetGeneration()})
	n.must(&command.DeleteTenant{Id: "acme", Abandon: true})
	now = n.View().Tenant("acme")
	assert.True(t, now.GetDeletion().GetAbandoned(), "abandoned")
	assert.True(t, now.GetDeletion().GetSettling(), "abandoned")
	n.must(&command.DeletePendingChange{Tenant: "acme", Application: "a1", KeyId: "k1"})
	n.must(&command.DeletePendingChange{Tenant: "acme", Application: "a2", KeyId: "k2"})
	n.must(&command.EraseTenant{Id: "acme", Limit: 1000})
	n.must(&command.EraseTenant{Id: "acme", Limit: 1000, Last: true})
	assert.Nil(t, n.View().Tenant("acme"), "the tenant is never gone")
	assert.NoError(t, n.View().CheckMemory())
}

// TestSharesOfADeletedTenantEnd checks that deleting a tenant ends its shares in both directions. A new tenant
// with the same name inherits none.
func TestSharesOfADeletedTenantEnd(t *testing.T) {
	t.Parallel()
	n := newNodeWithSharedApp(t)
	n.mustDeleteTenant("acme")
	a, err := n.View().Application("default", "a1")
	require.NoError(t, err)
	require.NotNil(t, a)
	assert.Empty(t, a.GetShares())
	c := n.View().Client("default", "app")
	require.NotNil(t, c, "the owner's client")
	assert.Empty(t, c.GetSharedWith(), "the owner's client")
	own := linkedClient("tool")
	own.Tenant = "beta"
	n.must(&command.PutClient{Client: own})
	shared := sharedApplication("a1", "default", state.ShareActive)
	shared.Tenant = "beta"
	n.must(&command.PutApplication{Application: shared})
	key := applicationKey("tool", "resident", 0)
	key.Tenant = "beta"
	n.must(&command.PutApplicationKey{Key: key})
	require.NotNil(t, n.View().Client("default", "tool"), "the client is not shared")
	n.mustDeleteTenant("beta")
	assert.Nil(t, n.View().Client("default", "tool"), "a client of the deleted tenant is good in another")
	shares, err := n.View().SharedWith("default", "", 10)
	require.NoError(t, err)
	assert.Empty(t, shares)
}
