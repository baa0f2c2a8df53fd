package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

func testCredential(owner, id, kind string) *state.Credential {
	c := &state.Credential{Tenant: "default", User: owner, Id: id, Kind: kind, Name: "mine"}
	if kind == state.KindPasskey {
		c.Public = []byte(`{"id":"x"}`)
	} else {
		c.Sealed = []byte("sealed")
	}
	return c
}

// TestEachProofCountsOnce checks that each one-time code or passkey counter is accepted once across all nodes.
func TestEachProofCountsOnce(t *testing.T) {
	t.Parallel()
	n, generation := newNodeWithUser(t)
	use := func(id string, counter uint64) *command.UseCredential {
		c := &command.UseCredential{Tenant: "default", User: "u1", Id: id, Counter: counter}
		if strings.HasPrefix(id, "p") {
			c.Public = []byte("{}")
		}
		return c
	}
	for _, c := range [][2]string{{"t", "totp"}, {"r", "recovery"}, {"p", "passkey"}, {"p0", "passkey"}} {
		n.must(&command.PutCredential{Credential: testCredential("u1", c[0], c[1])})
	}

	for _, tt := range []struct {
		name    string
		id      string
		counter uint64
		want    command.Reject
	}{
		{"a step of a TOTP", "t", 100, command.Accepted},
		{"the same step at another node", "t", 100, command.AlreadyUsed},
		{"an earlier step of the window", "t", 99, command.AlreadyUsed},
		{"the next step", "t", 101, command.Accepted},
		{"a recovery code", "r", 3, command.Accepted},
		{"the same code", "r", 3, command.AlreadyUsed},
		{"an earlier code", "r", 0, command.Accepted},
		{"a code beyond the row", "r", maxRecoveryCodes, command.Invalid},
		{"a signature count", "p", 7, command.Accepted},
		{"the same count", "p", 7, command.AlreadyUsed},
		{"a count that went back", "p", 6, command.AlreadyUsed},
		{"a count that went back to none", "p", 0, command.AlreadyUsed},
		{"an authenticator that does not count", "p0", 0, command.Accepted},
		{"the same one again", "p0", 0, command.Accepted},
		{"a credential that is not there", "x", 1, command.NotFound},
	} {
		t.Log(tt.name)
		if tt.want == command.Accepted {
			n.must(use(tt.id, tt.counter))
			continue
		}
		n.mustReject(use(tt.id, tt.counter), tt.want)
	}

	disabled := testUser("u1", "alice")
	disabled.Disabled = true
	n.must(&command.PutUser{User: disabled, Expect: generation})
	n.mustReject(use("t", 200), command.Disabled)
}

// TestALockedFactorTakesNoCode checks that a correct code is rejected once concurrent failures on other
// nodes have locked the factor. Before the lock, a correct code resets the failures.
func TestALockedFactorTakesNoCode(t *testing.T) {
	t.Parallel()
	n, _ := newNodeWithUser(t)
	n.must(&command.PutCredential{Credential: testCredential("u1", "t", "totp")})
	failedAttempt := &command.RecordAttempt{Tenant: "default", User: "u1", Class: "factor", Limit: 3, Window: 60_000, Lock: 60_000}
	useCode := func(step uint64) *command.UseCredential {
		return &command.UseCredential{Tenant: "default", User: "u1", Id: "t", Counter: step, Attempts: "factor"}
	}
	n.must(failedAttempt)
	n.must(failedAttempt)
	n.must(useCode(100))
	n.must(failedAttempt)
	n.must(failedAttempt) // the count was reset
	n.must(useCode(101))
	for range 3 {
		n.must(failedAttempt)
	}
	n.mustReject(useCode(102), command.NotReady)
	n.must(&command.UseCredential{Tenant: "default", User: "u1", Id: "t", Counter: 103}) // not a guess
	n.now += 61_000
	n.must(useCode(104))
}

// TestAChallengeIsAnsweredOnce checks that a challenge can be used only once, and only before it
// expires. A rejected response consumes nothing.
func TestAChallengeIsAnsweredOnce(t *testing.T) {
	t.Parallel()
	n, _ := newNodeWithUser(t)
	put := func(id, challenge string, end int64) *command.PutCredential {
		return &command.PutCredential{Credential: testCredential("u1", id, "passkey"), Challenge: challenge, ChallengeEndsAt: end}
	}
	use := func(id, challenge string, end int64) *command.UseCredential {
		return &command.UseCredential{Tenant: "default", User: "u1", Id: id, Public: []byte("{}"), Challenge: challenge, ChallengeEndsAt: end}
	}
	n.mustReject(put("p", "c1", seconds(-1)), command.AlreadyExpired)
	n.must(put("p", "c1", seconds(300)))
	n.mustReject(put("q", "c1", seconds(300)), command.AlreadyUsed)
	n.mustReject(use("p", "c1", seconds(300)), command.AlreadyUsed)
	n.mustReject(use("none", "c2", seconds(300)), command.NotFound)
	n.must(use("p", "c2", seconds(300)))
	n.mustReject(use("p", "c2", seconds(300)), command.AlreadyUsed)
	n.mustReject(use("p", "c3", seconds(-1)), command.AlreadyExpired)
	n.mustReject(use("p", strings.Repeat("c", maxPart+1), seconds(300)), command.Invalid)
	_, err := teststate.Required(n.View().Credential("default", "u1", "q"))
	assert.Error(t, err, "a refused passkey is stored")
}

// TestAPasskeyIsOfOneUser checks that a passkey belongs to one user per tenant, and can be registered again
// after removal.
func TestAPasskeyIsOfOneUser(t *testing.T) {
	t.Parallel()
	n, _ := newNodeWithUser(t)
	n.must(&command.PutUser{User: testUser("u2", "bob")})
	n.must(&command.PutCredential{Credential: testCredential("u1", "p", "passkey")})
	n.mustReject(&command.PutCredential{Credential: testCredential("u2", "p", "passkey")}, command.Conflict)
	n.mustReject(&command.PutCredential{Credential: testCredential("u1", "p", "passkey")}, command.Exists)
	n.mustReject(&command.DeleteCredential{Tenant: "default", User: "u2", Id: "p"}, command.NotFound)
	owner, err := n.View().UserByPasskey("default", "p")
	require.NoError(t, err)
	assert.Equal(t, "u1", owner)
	n.must(&command.DeleteCredential{Tenant: "default", User: "u1", Id: "p"})
	n.must(&command.PutCredential{Credential: testCredential("u2", "p", "passkey")})
	n.must(&command.PutCredential{Credential: testCredential("u2", "t", "totp")}) // only passkey IDs must be unique across users
	n.must(&command.PutCredential{Credential: testCredential("u1", "t", "totp")})
}

// TestCredentialsAreBounded checks the limits on the number and size of credentials, and that one credential
// can replace another.
func TestCredentialsAreBounded(t *testing.T) {
	t.Parallel()
	n, _ := newNodeWithUser(t)
	for name, change := range map[string]func(c *state.Credential){
		"kind":   func(c *state.Credential) { c.Kind = "sms" },
		"sealed": func(c *state.Credential) { c.Sealed = make([]byte, maxSealed+1) },
		"public": func(c *state.Credential) { c.Public = []byte("of a passkey") },
		"name":   func(c *state.Credential) { c.Name = strings.Repeat("x", maxSessionText+1) },
		"id":     func(c *state.Credential) { c.Id = "" },
	} {
		c := testCredential("u1", "t", "totp")
		change(c)
		t.Log(name)
		n.mustReject(&command.PutCredential{Credential: c}, command.Invalid)
	}

	for i := range maxCredentials - 1 {
		n.must(&command.PutCredential{Credential: testCredential("u1", fmt.Sprint(i), "passkey")})
	}
	n.must(&command.PutCredential{Credential: testCredential("u1", "codes", "recovery")})

	n.mustReject(&command.PutCredential{Credential: testCredential("u1", "more", "passkey")}, command.NotReady)
	n.mustReject(&command.PutCredential{Credential: testCredential("u1", "more", "recovery")}, command.Stale) // one set of codes
	n.mustReject(&command.PutCredential{Credential: testCredential("u1", "more", "recovery"), Replaces: "none"}, command.Stale)
	n.mustReject(&command.PutCredential{Credential: testCredential("u1", "more", "totp"), Replaces: "0"}, command.Conflict)

	n.must(&command.PutCredential{Credential: testCredential("u1", "more", "recovery"), Replaces: "codes"})
	n.mustReject(&command.UseCredential{Tenant: "default", User: "u1", Id: "codes"}, command.NotFound) // a code of the old set
	have, err := n.View().CredentialsOf("default", "u1")
	require.NoError(t, err)
	assert.Len(t, have, maxCredentials)
}

// TestTheFirstFactorIsTheFirst checks that a first-factor enrollment cannot replace a factor that the
// user has added in the meantime.
func TestTheFirstFactorIsTheFirst(t *testing.T) {
	t.Parallel()
	n, _ := newNodeWithUser(t)
	n.must(&command.PutCredential{Credential: testCredential("u1", "mine", "totp"), First: true})
	n.mustReject(&command.PutCredential{Credential: testCredential("u1", "theirs", "totp"), First: true}, command.Stale)
	n.mustReject(&command.PutCredential{Credential: testCredential("u1", "theirs", "totp"), First: true, Replaces: "mine"}, command.Stale)
	n.mustReject(&command.PutCredential{Credential: testCredential("u1", "theirs", "totp")}, command.Stale)
	n.must(&command.PutCredential{Credential: testCredential("u1", "p", "passkey")})
	n.must(&command.DeleteCredential{Tenant: "default", User: "u1", Id: "mine"})
	n.mustReject(&command.PutCredential{Credential: testCredential("u1", "theirs", "totp"), First: true}, command.Stale)
}

// TestADeletedUserLeavesNoProofs checks that deleting a user deletes the user's credentials and consents,
// which never expire.
func TestADeletedUserLeavesNoProofs(t *testing.T) {
	t.Parallel()
	n, _ := newNodeWithUser(t)
	n.must(&command.PutCredential{Credential: testCredential("u1", "p", "passkey")})
	n.must(&command.PutConsent{Consent: testConsent("read")})
	n.must(&command.DeleteUser{Tenant: "default", Id: "u1"})
	for _, row := range []string{"credential ", "credential by passkey ", "consent "} {
		assert.NotContains(t, n.dump(), "\n"+row, "a row is left: %s", row)
	}
}

func TestAUserIsCreatedWithAllHerCredentialsOrNotAtAll(t *testing.T) {
	t.Parallel()
	n, generation := newNodeWithUser(t)
	n.must(&command.PutCredential{Credential: testCredential("u1", "taken", "passkey")})
	bobWith := func(other *state.Credential) *command.PutUser {
		return &command.PutUser{User: testUser("u2", "bob"), Credentials: []*state.Credential{testCredential("u2", "t", "totp"), other}}
	}
	n.mustReject(bobWith(testCredential("u2", "taken", "passkey")), command.Conflict)
	n.mustReject(bobWith(testCredential("u1", "p", "passkey")), command.Invalid)
	n.mustReject(bobWith(testCredential("u2", "t", "passkey")), command.Invalid)
	n.mustReject(bobWith(testCredential("u2", "second", "totp")), command.Invalid)
	n.mustReject(bobWith(testCredential("u2", "p", "no such")), command.Invalid)
	n.mustReject(&command.PutUser{
		User: testUser("u1", "alice"), Expect: generation, Credentials: []*state.Credential{testCredential("u1", "t", "totp")},
	}, command.Invalid)

	n.must(bobWith(testCredential("u2", "p", "passkey")))
	stored, err := n.View().CredentialsOf("default", "u2")
	require.NoError(t, err)
	assert.Len(t, stored, 2)
}

func TestRecoveryCodesExistOnlyBesideAFactor(t *testing.T) {
	t.Parallel()
	n, _ := newNodeWithUser(t)
	count := func() int {
		have, err := n.View().CredentialsOf("default", "u1")
		require.NoError(t, err)
		return len(have)
	}
	n.mustReject(&command.PutCredential{Credential: testCredential("u1", "codes", "recovery")}, command.Stale)
	for _, c := range [][2]string{{"t", "totp"}, {"p", "passkey"}, {"codes", "recovery"}} {
		n.must(&command.PutCredential{Credential: testCredential("u1", c[0], c[1])})
	}
	n.must(&command.DeleteCredential{Tenant: "default", User: "u1", Id: "t"})
	assert.Equal(t, 2, count())
	n.must(&command.DeleteCredential{Tenant: "default", User: "u1", Id: "p"})
	assert.Zero(t, count())
}
