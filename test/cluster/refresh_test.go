package cluster_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	oauthclients "github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
	"github.com/keyraft/keyraft/test/testutil/testkey"
	"github.com/keyraft/keyraft/test/testutil/testserver"
)

type tokenForm map[string]string

func (f tokenForm) Get(name string) string { return f[name] }
func (tokenForm) All(string) []string      { return nil }

// refreshCluster is a cluster in which a user has signed in, and one follower's line is about to break.
type refreshCluster struct {
	*testcluster.Cluster
	t                *testing.T
	follower         *testcluster.Node
	healthy, failing *testserver.Services // of the leader and the follower
	secret, first    string               // the client's secret and refresh token
}

// startRefreshCluster calls cut just before the follower first proposes a command of the given kind.
func startRefreshCluster(t *testing.T, kind command.Kind, cut func(*refreshCluster)) *refreshCluster {
	c := &refreshCluster{Cluster: testcluster.Start(t, 3), t: t}
	leader := c.AwaitLeader()
	c.follower = c.Followers()[0]
	cutOnce := sync.OnceFunc(func() { cut(c) })
	var err error
	c.healthy, err = testserver.Assemble(leader.Node, testserver.Config{PasswordCost: testkey.PasswordCost})
	require.NoError(t, err)
	c.failing, err = testserver.Assemble(c.follower.Node, testserver.Config{
		PasswordCost: testkey.PasswordCost,
		ConfigureGrants: func(cfg *grants.Config) {
			propose := cfg.Propose
			cfg.Propose = func(ctx context.Context, cmd command.Command) (command.Result, error) {
				if cmd.Kind() == kind {
					cutOnce()
				}
				return propose(ctx, cmd)
			}
		},
	})
	require.NoError(t, err)
	var background sync.WaitGroup
	background.Go(func() { c.failing.Pipeline.SendConfirmations(t.Context()) })
	t.Cleanup(background.Wait)

	const phrase = "a long phrase of mine"
	types := []string{"password", "refresh_token"}
	old := leader.LocalView().Tenant(tenant)
	require.NoError(t, command.Propose(c.follower.Propose).Commit(t.Context(), &command.PutTenant{
		Tenant: &state.Tenant{Id: tenant, Settings: &state.TenantSettings{GrantTypes: types}}, Expect: old.GetGeneration(),
	}))
	_, err = c.healthy.Users.Create(t.Context(), tenant, &identity.Profile{Username: "bob", Password: phrase})
	require.NoError(t, err)
	client, err := c.healthy.Clients.Create(t.Context(), leader.LocalView(), tenant, &oauthclients.Registration{
		ClientID: "app", GrantTypes: types, SkipConsent: true, AuthMethod: "client_secret_post",
	})
	require.NoError(t, err)
	c.secret = client.Secret()
	time.Sleep(time.Second) // a login must be younger than its user
	c.first, err = c.request(c.healthy, "password", tokenForm{"username": "bob", "password": phrase})
	require.NoError(t, err)
	return c
}

func (c *refreshCluster) request(at *testserver.Services, grant string, form tokenForm) (refreshToken string, err error) {
	var out grants.Response
	err = at.Pipeline.Token(c.t.Context(), at.LocalView(), &grants.Request{
		Credentials: oauthclients.Request{Tenant: tenant, ID: "app", Secret: c.secret}, GrantType: grant, Form: form,
	}, &out)
	return string(out.Refresh), err
}

func (c *refreshCluster) refresh(at *testserver.Services, token string) (string, error) {
	return c.request(at, "refresh_token", tokenForm{"refresh_token": token})
}

func (c *refreshCluster) family() *state.RefreshFamily {
	families, err := c.healthy.LocalView().RefreshFamilies(tenant, "", 2)
	require.NoError(c.t, err)
	require.Len(c.t, families, 1, "the grant has ended")
	return families[0]
}

func (c *refreshCluster) assertReuseRevokes(current string) {
	_, err := c.refresh(c.healthy, c.first)
	assert.ErrorIs(c.t, err, oauth.InvalidGrant, "the replaced token")
	_, err = c.refresh(c.healthy, current)
	assert.ErrorIs(c.t, err, oauth.InvalidGrant, "the current token, after the reuse")
}

func (c *refreshCluster) holdAnswers()    { c.Net.HoldResponses(c.follower.Name, c.AwaitLeader().Name) }
func (c *refreshCluster) holdEverything() { c.Net.FreezeNode(c.follower.Name) }

func TestARefreshThatACutInterruptsCanBeRetriedElsewhere(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		cut         func(*refreshCluster)
		isCommitted bool
	}{
		"after the commit":  {(*refreshCluster).holdAnswers, true},
		"before the commit": {(*refreshCluster).holdEverything, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Run(t, func(t *testing.T) {
				c := startRefreshCluster(t, command.KindRotateRefresh, tt.cut)
				_, err := c.refresh(c.failing, c.first)
				require.ErrorIs(t, err, oauth.OutcomeUnknown)
				time.Sleep(70 * time.Second)
				require.Equal(t, tt.isCommitted, c.family().GetNumber() == 2)

				second, err := c.refresh(c.healthy, c.first)
				require.NoError(t, err, "the retry, while the first node is still cut off")
				time.Sleep(20 * time.Second)
				c.Net.HealAll()
				time.Sleep(20 * time.Second)
				require.EqualValues(t, 2, c.family().GetNumber())
				c.assertReuseRevokes(second)
			})
		})
	}
}

func TestARefreshThatSucceedsDespiteACutStillDetectsTheft(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := startRefreshCluster(t, command.KindConfirmRefresh, (*refreshCluster).holdEverything)
		second, err := c.refresh(c.failing, c.first)
		require.NoError(t, err)
		c.Net.IsolateNode(c.follower.Name) // drops what was held
		time.Sleep(70 * time.Second)
		require.True(t, c.family().GetUnconfirmed())
		c.Net.HealAll()
		c.WaitFor("the confirmation", func() bool { return !c.family().GetUnconfirmed() })
		c.assertReuseRevokes(second)
	})
}
