package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

func TestRulesDoNotPassToTheNextClientWithAnID(t *testing.T) {
	t.Parallel()
	const issuer = "https://ci.example"
	for name, c := range map[string]struct {
		tenant, id string
		expires    bool
	}{
		"deleted":            {tenant: "default", id: "older"},
		"expired":            {tenant: "default", id: "newer", expires: true},
		"shared and deleted": {tenant: "acme", id: "shop"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNodeWithSharedApp(t)
			n.must(&command.PutClient{Client: client("older")})
			nameInRules := func(id string) {
				i, rule := testIssuer(issuer, 0), crossAppRule("chat", id)
				i.Tenant = c.tenant
				rule.Tenant = c.tenant
				i.ClientId = id
				i.Clients = []string{id, "other"}
				i.ClientMapping = []*state.ClientRule{{ClientId: id, BoundClaims: []*state.BoundClaim{{Name: "sub", Patterns: []string{"job"}}}}}
				n.must(&command.PutTrustedIssuer{Issuer: i, Expect: n.View().TrustedIssuer(c.tenant, issuer).GetGeneration()})
				n.must(&command.PutCrossAppRule{Rule: rule, Expect: recordOnly(n.View().CrossAppRule(c.tenant, "chat")).GetGeneration()})
			}
			nameInRules("first")
			n.now += 1000
			newer := client("newer")
			newer.UnusedUntil = n.now/1000 + 10
			n.must(&command.PutClient{Client: newer})
			nameInRules(c.id)
			if c.expires {
				n.now += 120_000
				n.must(&command.Expire{UpTo: n.now, Limit: 100})
			} else {
				n.must(&command.DeleteClient{Tenant: "default", Id: c.id})
			}

			i, deleted := n.View().TrustedIssuer(c.tenant, issuer), "deleted/"+c.id
			assert.Equal(t, deleted, i.GetClientId())
			assert.Equal(t, deleted, i.GetClientMapping()[0].GetClientId())
			assert.Equal(t, []string{deleted, "other"}, i.GetClients())
			assert.True(t, recordOnly(n.View().CrossAppRule(c.tenant, "chat")).GetDisabled())
		})
	}
}

func TestRuleIsDisabledWithItsSSOClient(t *testing.T) {
	t.Parallel()
	n := newNodeWithSharedApp(t)
	n.must(&command.PutClient{Client: client("sso")})
	rule := crossAppRule("chat", "shop")
	rule.SsoClientId = "sso"
	n.must(&command.PutCrossAppRule{Rule: rule})
	n.must(&command.PutCrossAppRule{Rule: crossAppRule("wiki", "shop")})
	n.must(&command.DeleteClient{Tenant: "default", Id: "sso"})
	assert.True(t, recordOnly(n.View().CrossAppRule("default", "chat")).GetDisabled())
	assert.False(t, recordOnly(n.View().CrossAppRule("default", "wiki")).GetDisabled())
}

const clientURL = "https://a.example/c"

func registerAtURL() *command.PutClient {
	c := client(clientURL)
	c.Tenant = "open"
	return &command.PutClient{Client: c}
}

func TestSubscriptionsDoNotPassFromARegisteredClientToADocument(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		create     command.Command
		had, want  string
		deletesAPI bool
	}{
		"registered":             {create: registerAtURL(), had: state.SubscriptionActive},
		"while its API was gone": {create: registerAtURL(), had: state.SubscriptionActive, deletesAPI: true},
		"blocked":                {create: registerAtURL(), had: state.SubscriptionBlocked, want: state.SubscriptionBlocked},
		"by document":            {create: documentCommand(clientURL, 0), had: state.SubscriptionActive, want: state.SubscriptionActive},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, holder := newNodeWithSharedApp(t), subscription.OfClient(0, clientURL)
			n.must(documentTenant(0, "a.example"))
			n.must(c.create)
			n.must(&command.PutAPI{Api: &state.API{Tenant: "open", Name: "orders", EveryKeyManager: true}})
			n.must(&command.PutSubscription{Subscription: &state.Subscription{
				Tenant: "open", Api: "orders", Holder: holder, Granted: &state.Terms{}, Blocked: c.had == state.SubscriptionBlocked,
			}})

			if c.deletesAPI {
				n.must(&command.DeleteAPI{Tenant: "open", Name: "orders"})
			}
			n.must(&command.DeleteClient{Tenant: "open", Id: clientURL})
			if c.deletesAPI {
				n.undelete("open", state.BinAPI, "orders")
			}

			assert.Equal(t, c.want, recordOnly(n.View().Subscription("open", "orders", holder)).State())
		})
	}
}

func TestRestoreReturnsARegisteredClientInPlaceOfADocument(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(documentTenant(0, "a.example"))
	n.must(registerAtURL())
	backup := n.snapshot()
	n.now += 1000
	n.must(&command.DeleteClient{Tenant: "open", Id: clientURL})
	n.must(documentCommand(clientURL, 0))
	n.restoreWith(t, backup, nil)

	c := n.View().Client("open", clientURL)
	assert.False(t, c.HasDocument(), "the backup's rules were made for the registered client")
	assert.True(t, c.GetDisabled())
}
