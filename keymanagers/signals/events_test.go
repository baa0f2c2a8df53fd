package signals

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/verify"
)

const ada = `{"format":"iss_sub","iss":"corp","sub":"ada"}`

func claimsOf(name, subject, event string) *verify.Claims {
	raw := fmt.Sprintf(`{"sub_id":%s,"events":{%q:%s}}`, subject, name, event)
	return &verify.Claims{Type: "secevent+jwt", JTI: "1", IssuedAt: 2e9, Expires: 3e9, Raw: raw}
}

func TestEventsAreReadInEveryKnownForm(t *testing.T) {
	type signals = []federation.Signal
	all := signals{{Effect: federation.EndLogins, Subject: "ada", At: 2e9}}
	in := func(session string) string {
		return `{"user":` + ada + `,"session":{"format":"opaque","id":"` + session + `"}}`
	}
	for claims, want := range map[*verify.Claims]signals{
		claimsOf(sessionRevoked, in("s"), `{}`):                   {{Effect: federation.EndSessions, Subject: "ada", Session: "s", At: 2e9}},
		claimsOf(risc+"account-purged", in("s"), `{}`):            {{Effect: federation.DisableAccount, Subject: "ada", At: 2e9}},
		claimsOf(sessionRevoked, ada, `{"event_timestamp":1e12}`): {{Effect: federation.EndLogins, Subject: "ada", At: 1e9}},

		claimsOf(sessionRevoked, `{"format":"aliases","identifiers":[{"format":"email","email":"a@x"},{"format":"email","email":"b@x"}]}`, `{}`): {
			{Effect: federation.EndLogins, Email: "a@x", At: 2e9}, {Effect: federation.EndLogins, Email: "b@x", At: 2e9},
		},
		claimsOf(sessionRevoked, `{"format":"opaque","id":"ada"}`, `{}`): {{Effect: federation.EndSessions, Session: "ada", At: 2e9}, all[0]},

		claimsOf(sessionRevoked, in("ALL"), `{}`):                                      all,
		claimsOf(sessionRevoked, `null`, `{"subject":`+ada+`}`):                        all,
		claimsOf(sessionRevoked, `{"format":"aliases","identifiers":[`+ada+`]}`, `{}`): all,
		claimsOf(credentialChange, ada, `{"event_timestamp":1e300}`):                   all,
		claimsOf(credentialChange, ada, `{"change_type":"create"}`):                    nil,
		claimsOf("urn:unknown", `7`, `{}`):                                             nil,
	} {
		m, err := readEvents(claims, []string{"corp"})
		require.NoError(t, err, claims.Raw)
		assert.Equal(t, want, m.signals, claims.Raw)
	}
}

func FuzzSignals(f *testing.F) {
	f.Add(sessionRevoked, ada, `{"event_timestamp":1}`)
	f.Add(logoutEvent, `null,"sid":"s"`, `{}`)
	f.Fuzz(func(t *testing.T, name, subject, event string) {
		claims := claimsOf(name, subject, event)
		m, err := readEvents(claims, []string{"corp"})
		if name == logoutEvent {
			m, err = readLogout(claims)
		}
		if err != nil {
			return
		}
		for _, s := range m.signals {
			assert.NotEmpty(t, s.Subject+s.Email+s.Session)
			assert.Positive(t, s.At)
			assert.LessOrEqual(t, s.At, claims.IssuedAt)
		}
	})
}
