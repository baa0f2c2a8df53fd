package policy

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

func TestWhoGetsATokenForAnAudience(t *testing.T) {
	t.Parallel()
	sandboxKey := key()
	sandboxKey.Id = "sandbox"
	requested := []*state.Subscription{{Asked: &state.Terms{}}}
	sandboxOnly := []*state.Subscription{{Granted: &state.Terms{SandboxOnly: true}}}
	blocked := []*state.Subscription{{Blocked: true}, {Api: "news", Blocked: true}}
	notSubscribed := &APIRefusal{API: "orders", Verdict: subscription.NotSubscribed}
	blockedAt := func(api string) error { return &APIRefusal{API: api, Verdict: subscription.IsBlocked} }

	for _, tt := range []struct {
		name           string
		subscriptions  []*state.Subscription
		client         *state.Client
		root, audience string
		want           error
	}{
		{"a subscriber does", active(), key(), "", audience, nil},
		{"an application without a subscription does not", nil, key(), "", audience, notSubscribed},
		{"another spelling of the audience makes no difference", nil, key(), "", "HTTPS://orders.example:443/", notSubscribed},
		{"a request is not enough", requested, key(), "", audience, notSubscribed},
		{"an approval does not replace the subscription", active(), approved(), "", audience, notSubscribed},
		{"a subscription for the sandbox covers a sandbox key", sandboxOnly, sandboxKey, "", audience, nil},
		{"it covers no production key", sandboxOnly, key(), "", audience, notSubscribed},
		{"a blocked application does not", blocked, key(), "", audience, blockedAt("orders")},
		{"an open API needs no subscription", nil, key(), "", openAudience, nil},
		{"a block counts at an open API too", blocked, key(), "", openAudience, blockedAt("news")},
		{"a sandbox key needs a sandbox", nil, sandboxKey, "", openAudience, &APIRefusal{API: "news", Verdict: subscription.NoSandbox}},
		{"an exchanged token has the subscription of its first client", active(), approved(), "production", audience, nil},
		{"it has that client's block too", blocked, approved(), "production", openAudience, blockedAt("news")},
		{"another first client lifts no block", blocked, key(), "lone", openAudience, blockedAt("news")},
		{"any block counts for a token that names no client", blocked, approved(), subscription.ForeignRootClient(corpID, ""), openAudience,
			blockedAt("news")},
		{"a child agent stays within the resources of its parent", nil, asChild(approved()), "", openAudience, ErrExceedsGrant},
		{"an audience without an API is left to other rules", blocked, asChild(key()), "", "https://other.example", nil},
	} {
		w := newWorld(t, tt.subscriptions...)
		holder := ForClient(w.View, w.tenant, tt.client)
		holder.RootClient = tt.root
		_, err := holder.CheckAudience(tt.audience)
		assert.Equal(t, tt.want, err, tt.name)
	}
}

func TestWhichAudiencesADeveloperMayName(t *testing.T) {
	t.Parallel()
	w := newWorld(t, active()...)
	for _, tt := range []struct {
		name     string
		manager  uint64
		audience string
		want     bool
	}{
		{"an API offers its audience", 0, audience, true},
		{"an administrator's API offers it at other servers too", corpID, openAudience, true},
		{"a developer's API must be confirmed for a global key manager", corpID, audience, false},
		{"another spelling may be another API there", corpID, openAudience + "/", false},
		{"nobody offers an audience without an API", 0, "https://other.example", false},
	} {
		holder := ForKey(w.View, w.tenant, Key{Application: w.shop, Owner: w.owner, Manager: tt.manager})
		got, err := holder.IsAudienceOffered(tt.audience)
		require.NoError(t, err, tt.name)
		assert.Equal(t, tt.want, got, tt.name)
	}
}

func TestOneEnabledAPIIsEnoughForItsAudience(t *testing.T) {
	t.Parallel()
	ours, theirs := []*state.KeyManagerRef{{}}, []*state.KeyManagerRef{{Id: corpID}}
	for name, tt := range map[string]struct {
		subscribed, other *state.API
		want              bool
	}{
		"the other needs a subscription":   {&state.API{KeyManagers: ours}, &state.API{KeyManagers: ours}, true},
		"the other is disabled":            {&state.API{KeyManagers: ours}, &state.API{KeyManagers: ours, Disabled: true}, true},
		"the other takes none of ours":     {&state.API{KeyManagers: ours}, &state.API{KeyManagers: theirs}, true},
		"hers is disabled":                 {&state.API{KeyManagers: ours, Disabled: true}, &state.API{KeyManagers: ours}, false},
		"hers takes another server's only": {&state.API{KeyManagers: theirs}, &state.API{KeyManagers: ours}, false},
		"hers is disabled, the other open": {&state.API{Disabled: true}, &state.API{KeyManagers: ours, Subscription: state.Open}, true},
		"both are disabled":                {&state.API{Disabled: true}, &state.API{Disabled: true}, false},
	} {
		for _, names := range [][2]string{{"v1", "v2"}, {"v2", "v1"}} {
			shop := &state.Application{Tenant: tenantID, Id: shopID}
			v := teststate.New(t, func(b *state.Batch) {
				b.SetLevel(command.Level)
				for i, api := range []*state.API{proto.CloneOf(tt.subscribed), proto.CloneOf(tt.other)} {
					api.Tenant = tenantID
					api.Name = names[i]
					api.NormalAudience = []string{audience}
					b.PutAPI(nil, api)
				}
				b.PutSubscription(nil, &state.Subscription{Tenant: tenantID, Api: names[0], Holder: shop.HolderIn(tenantID), Granted: &state.Terms{}})
			})

			_, err := CallerOf(v, tenantID, shop, false).CheckAudience(audience)
			assert.Equal(t, tt.want, err == nil, "%s, and hers is %s: %v", name, names[0], err)
		}
	}
}
