package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func TestRulesDoNotPassToTheNextClientWithAnID(t *testing.T) {
	t.Parallel()
	const issuer = "https://ci.example"
	for name, c := range map[string]struct {
		tenant, id         string
		replaces, restores bool
	}{
		"deleted":               {tenant: "default", id: "older"},
		"shared and deleted":    {tenant: "acme", id: "shop"},
		"removed by a restore":  {tenant: "default", id: "newer", restores: true},
		"replaced by a restore": {tenant: "default", id: "older", replaces: true, restores: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNodeWithSharedApp(t)
			n.must(&command.PutClient{Client: client("older")})
			nameInRules := func(id string) {
				i, rule := testIssuer(issuer, 0), crossAppRule("chat", id)
				i.Tenant, rule.Tenant, i.ClientId, i.Clients = c.tenant, c.tenant, id, []string{id, "other"}
				i.ClientMapping = []*state.ClientRule{{ClientId: id, BoundClaims: []*state.BoundClaim{{Name: "sub", Patterns: []string{"job"}}}}}
				n.must(&command.PutTrustedIssuer{Issuer: i, Expect: recordOnly(n.View().TrustedIssuer(c.tenant, issuer)).GetGeneration()})
				n.must(&command.PutCrossAppRule{Rule: rule, Expect: recordOnly(n.View().CrossAppRule(c.tenant, "chat")).GetGeneration()})
			}
			nameInRules("first")
			backup := n.snapshot()
			n.now += 1000
			n.must(&command.PutClient{Client: client("newer")})
			if c.replaces {
				n.must(&command.DeleteClient{Tenant: "default", Id: c.id})
				n.must(&command.PutClient{Client: client(c.id)})
			}
			nameInRules(c.id)
			if c.restores {
				n.restoreWith(t, backup, nil)
			} else {
				n.must(&command.DeleteClient{Tenant: "default", Id: c.id})
			}

			i, deleted := recordOnly(n.View().TrustedIssuer(c.tenant, issuer)), "deleted/"+c.id
			assert.Equal(t, deleted, i.GetClientId())
			assert.Equal(t, deleted, i.GetClientMapping()[0].GetClientId())
			assert.Equal(t, []string{deleted, "other"}, i.GetClients())
			assert.True(t, recordOnly(n.View().CrossAppRule(c.tenant, "chat")).GetDisabled())
		})
	}
}
