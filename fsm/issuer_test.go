package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func testIssuer(iss string, life int64) *state.TrustedIssuer {
	return &state.TrustedIssuer{
		Tenant: "default", Issuer: iss, Kind: "jwt", Jwks: []byte(`{"keys":[]}`), Audiences: []string{"https://keyraft.example"},
		ClaimMapping: []*state.ClaimMapping{{Remote: "team", Local: "team"}}, Clients: []string{"app"},
		Scopes: []string{"read"}, MaxLife: life, TokenExchange: true,
	}
}

// boundIssuer returns a trusted issuer with conditions on claims.
func boundIssuer(iss string) *state.TrustedIssuer {
	i := testIssuer(iss, 0)
	i.BoundClaims = []*state.BoundClaim{
		{Name: "/kubernetes.io/namespace", Patterns: []string{"prod"}}, {Name: "repository", Patterns: []string{"acme/web", "acme/docs-*"}},
	}
	return i
}

func TestTrustedIssuerWritesCheckTheGeneration(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	const iss = "https://idp.example"
	n.must(&command.PutTrustedIssuer{Issuer: testIssuer(iss, 0)})
	first := n.View().TrustedIssuer("default", iss)
	require.NotNil(t, first)
	require.NotZero(t, first.GetGeneration())
	require.NotZero(t, first.GetCreatedAt())
	n.mustReject(&command.PutTrustedIssuer{Issuer: testIssuer(iss, 60)}, command.Exists)
	n.mustReject(&command.PutTrustedIssuer{Issuer: testIssuer(iss, 60), Expect: 99}, command.Stale)
	n.mustReject(&command.PutTrustedIssuer{Issuer: testIssuer(iss+"/", 60), Expect: 3}, command.NotFound)
	n.now += 5000
	n.must(&command.PutTrustedIssuer{Issuer: testIssuer(iss, 60), Expect: first.GetGeneration()})
	second := n.View().TrustedIssuer("default", iss)
	assert.Greater(t, second.GetGeneration(), first.GetGeneration(), "changed")
	assert.Equal(t, first.GetCreatedAt(), second.GetCreatedAt(), "changed")
	assert.NotEqual(t, first.GetUpdatedAt(), second.GetUpdatedAt(), "changed")
	for _, other := range []string{"https://IDP.example", iss + "/", "https://idp.example:443"} {
		assert.Nil(t, n.View().TrustedIssuer("default", other), "%s passes for %s", other, iss)
	}
	n.mustReject(&command.DeleteTrustedIssuer{Tenant: "default", Issuer: iss, Expect: first.GetGeneration()}, command.Stale)
	n.must(&command.DeleteTrustedIssuer{Tenant: "default", Issuer: iss})
	n.mustReject(&command.DeleteTrustedIssuer{Tenant: "default", Issuer: iss}, command.NotFound)
	assert.Empty(t, n.View().TrustedIssuers("default"), "it is still trusted")
}

func TestInvalidTrustedIssuersAreRejected(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	for name, change := range map[string]func(i *state.TrustedIssuer){
		"no issuer":                   func(i *state.TrustedIssuer) { i.Issuer = "" },
		"a long issuer":               func(i *state.TrustedIssuer) { i.Issuer = strings.Repeat("x", maxPart+1) },
		"many keys":                   func(i *state.TrustedIssuer) { i.Jwks = make([]byte, maxIssuerKeys+1) },
		"a client twice":              func(i *state.TrustedIssuer) { i.Clients = []string{"a", "a"} },
		"a negative life":             func(i *state.TrustedIssuer) { i.MaxLife = -1 },
		"a condition without a name":  func(i *state.TrustedIssuer) { i.BoundClaims = []*state.BoundClaim{{Patterns: []string{"x"}}} },
		"a condition without a value": func(i *state.TrustedIssuer) { i.BoundClaims = []*state.BoundClaim{{Name: "sub"}} },
		"a condition with a value twice": func(i *state.TrustedIssuer) {
			i.BoundClaims = []*state.BoundClaim{{Name: "sub", Patterns: []string{"x", "x"}}}
		},
		"a nameless claim": func(i *state.TrustedIssuer) { i.ClaimMapping[0].Local = "" },
	} {
		i := testIssuer("https://idp.example", 0)
		change(i)
		t.Run(name, func(t *testing.T) { n.mustReject(&command.PutTrustedIssuer{Issuer: i}, command.Invalid) })
	}

	elsewhere := testIssuer("https://idp.example", 0)
	elsewhere.Tenant = "nobody"
	n.mustReject(&command.PutTrustedIssuer{Issuer: elsewhere}, command.NotFound)

	var all []command.Command
	for i := range maxIssuers {
		all = append(all, &command.PutTrustedIssuer{Issuer: testIssuer(fmt.Sprintf("https://%d.example", i), 0)})
	}
	n.do(all...)
	n.mustReject(&command.PutTrustedIssuer{Issuer: testIssuer("https://one.more", 0)}, command.NotReady)
}

// TestAGrantFailsIfItsIssuerChanged checks that a grant is not committed if its issuer was disabled, changed or
// deleted after validation.
func TestAGrantFailsIfItsIssuerChanged(t *testing.T) {
	t.Parallel()
	const iss = "https://idp.example"
	for name, change := range map[string]func(n *testNode, generation uint64){
		"changed": func(n *testNode, g uint64) { n.must(&command.PutTrustedIssuer{Issuer: testIssuer(iss, 60), Expect: g}) },
		"disabled": func(n *testNode, g uint64) {
			off := testIssuer(iss, 0)
			off.Disabled = true
			n.must(&command.PutTrustedIssuer{Issuer: off, Expect: g})
		},
		"deleted": func(n *testNode, _ uint64) { n.must(&command.DeleteTrustedIssuer{Tenant: "default", Issuer: iss}) },
		"made anew": func(n *testNode, _ uint64) {
			n.must(&command.DeleteTrustedIssuer{Tenant: "default", Issuer: iss})
			n.must(&command.PutTrustedIssuer{Issuer: testIssuer(iss, 0)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newBootedNode(t)
			n.must(&command.PutTrustedIssuer{Issuer: testIssuer(iss, 0)})

			c := n.View().Client("default", "app")
			i := n.View().TrustedIssuer("default", iss)
			tenant := n.View().Tenant("default")
			redeem := func(id string) *command.Redeem {
				return &command.Redeem{
					ValueKind: "grant assertion", ValueId: id, ValueExpiresAt: seconds(600),
					Authorization: &state.Authorization{Tenant: "default", ClientId: "app", Subject: "s", Grant: "g" + id, Issuer: iss},
					Decided:       &command.Decided{Client: c.GetGeneration(), Tenant: tenant.GetGeneration(), Issuer: i.GetGeneration()},
				}
			}

			n.must(redeem("1"))
			n.mustReject(redeem("1"), command.AlreadyUsed)

			change(n, i.GetGeneration())
			n.mustReject(redeem("2"), command.Stale)
		})
	}
}

func TestARestoreKeepsRecordsOfOneIssuerApart(t *testing.T) {
	t.Parallel()
	n := newFilledNode(t)
	record := func(name, issuer, token string) *state.TrustedIssuer {
		return &state.TrustedIssuer{Tenant: "default", Name: name, Issuer: issuer, Kind: "jwt", BearerToken: token}
	}
	const issuer = "https://cluster.example"
	n.must(&command.PutTrustedIssuer{Issuer: record("east", issuer, "old")})
	n.must(&command.PutTrustedIssuer{Issuer: record("west", issuer, "")})
	backup := n.snapshot()
	east := n.View().TrustedIssuer("default", "east")
	n.must(&command.PutTrustedIssuer{Issuer: record("east", issuer, "new"), Expect: east.GetGeneration()})
	n.must(&command.DeleteTrustedIssuer{Tenant: "default", Issuer: "west"})
	n.must(&command.PutTrustedIssuer{Issuer: record("north", issuer, "")})
	n.restoreWith(t, backup, nil)

	records := n.View().TrustedIssuersOf("default", issuer)
	require.Len(t, records, 2)
	assert.False(t, records[0].GetDisabled())
	assert.Equal(t, "new", records[0].GetBearerToken())
	assert.Equal(t, "west", records[1].GetName())
	assert.True(t, records[1].GetDisabled())
}
