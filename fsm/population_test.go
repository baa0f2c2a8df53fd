package fsm

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// population makes the commands of logins and refreshes for numbered users, whose rows have the sizes and scattered IDs of real ones.
type population struct {
	*testNode
	users []inhabitant
}

type inhabitant struct{ generation, logins, token uint64 }

// newPopulation gives a booted node that many users, each with a session and a refresh token.
func newPopulation(n *testNode, users int) *population {
	c := &population{testNode: n, users: make([]inhabitant, users)}
	for first := 0; first < users; first += 256 {
		var puts, logins []command.Command
		for i := first; i < min(first+256, users); i++ {
			u := testUser(scatteredID("user", i, 0), fmt.Sprint("user", i))
			u.Email = fmt.Sprintf("user%d@example.com", i)
			u.Password = "$argon2id$v=19$m=19456,t=2,p=1$" + scatteredID("salt", i, 0) + strings.Repeat(scatteredID("password", i, 0), 2)
			puts = append(puts, &command.PutUser{User: u})
			c.users[i].generation = n.index + 1
			logins = append(logins, c.startSession(i), c.redeemCode(i))
		}
		for _, r := range slices.Concat(n.do(puts...), n.do(logins...)) {
			require.Equal(n.t, command.Accepted, r.Reject)
		}
	}
	return c
}

func scatteredID(kind string, user int, number uint64) string {
	return base64.RawURLEncoding.EncodeToString(digest(fmt.Sprint(kind, user, number))[:16])
}

// idOf returns the ID of the session, code or grant of a user's last login.
func (c *population) idOf(kind string, user int) string {
	return scatteredID(kind, user, c.users[user].logins)
}

func (c *population) tokenOf(user int) []byte {
	return digest(fmt.Sprint(c.idOf("grant", user), c.users[user].token))
}

func (c *population) decided(user int) *command.Decided {
	v := c.View()
	return &command.Decided{Tenant: 1, Client: v.Client("default", "app").GetGeneration(), User: c.users[user].generation, Head: v.Head()}
}

func (c *population) startSession(user int) command.Command {
	c.users[user].logins++
	s := testSession(c.idOf("session", user), c.idOf("secret", user))
	s.User = scatteredID("user", user, 0)
	s.UserAgent = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36"
	return withLoginRow(c.t, &command.PutSession{Session: s, UserGeneration: c.users[user].generation})
}

func (c *population) redeemCode(user int) command.Command {
	c.users[user].token = 1
	id, grant := scatteredID("user", user, 0), c.idOf("grant", user)
	return &command.Redeem{
		ValueKind: "code", ValueId: c.idOf("code", user), ValueExpiresAt: c.now/1000 + 60, RevokeOnReuse: true, Decided: c.decided(user),
		Authorization: &state.Authorization{
			Tenant: "default", ClientId: "app", User: id, Subject: id, Grant: grant, Session: c.idOf("session", user),
			Scope: "openid profile email", AuthTime: c.now / 1000, Acr: "1", Amr: []string{"pwd"}, AtBrowser: true,
		},
		Family: &state.RefreshFamily{Id: grant, Hash: c.tokenOf(user), Idle: 3000, ExpiresAt: c.now/1000 + 3000},
	}
}

func (c *population) rotate(user int) command.Command {
	presented := c.tokenOf(user)
	c.users[user].token++
	return &command.RotateRefresh{
		Tenant: "default", Family: c.idOf("grant", user), Presented: presented, Next: c.tokenOf(user), Provisional: true, BySession: true,
		Successor: slices.Concat(presented, c.tokenOf(user), digest(string(presented))), Grace: 10_000, ExpiresAt: c.now/1000 + 3000,
		Decided: c.decided(user),
	}
}

func (c *population) confirm(user int) command.Command {
	return &command.ConfirmRefresh{Tenant: "default", Family: c.idOf("grant", user), Number: c.users[user].token}
}

func withLoginRow(t testing.TB, c command.Command) command.Command {
	audited, err := command.WithAudit("default", []byte(`{"action":"login","detail":"`+strings.Repeat("x", 250)+`"}`), c)
	require.NoError(t, err)
	return audited
}

// entryFor encodes the commands as the node's next entry.
func (n *testNode) entryFor(cmds ...command.Command) []byte {
	envelopes := make([][]byte, len(cmds))
	for i, c := range cmds {
		envelopes[i] = mustEncode(n.t, c, key(fmt.Sprint(n.index+1, i)), [8]byte{}, false)
	}
	return entry(n.header(), envelopes...)
}
