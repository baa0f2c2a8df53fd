//go:build unix

package integration

import (
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// BenchmarkManyClients runs each grant in turns with few clients, and with more than the caches hold. Give it a fixed
// count, such as -benchtime 300x, because a user can have only so many open requests.
func BenchmarkManyClients(b *testing.B) {
	crowds := []*crowd{newCrowd(b, 100), newCrowd(b, 100_000)}
	for _, grant := range slices.Sorted(maps.Keys(crowds[0].requests)) {
		b.Run(string(grant[strings.LastIndex(string(grant), ":")+1:]), func(b *testing.B) {
			for _, c := range crowds {
				c.t = b
				c.spent = 0
				if grant == oauth.GrantSAML2Bearer { // it takes the record of the JWT issuer, whose turn is over
					c.trustSAML(func(*state.TrustedIssuer) {})
				}
			}
			for b.Loop() {
				for _, c := range crowds {
					c.turn += 7919 // a prime, so every client comes up
					id := strconv.Itoa(c.turn % c.count)
					pairs := c.requests[grant](id)
					began := cpuNanos(b)
					must(c.requestToken(id, string(grant), pairs...))(b)
					c.spent += cpuNanos(b) - began
				}
			}
			for _, c := range crowds {
				b.ReportMetric(float64(c.spent)/float64(b.N), fmt.Sprintf("cpu-ns/%d-clients", c.count))
			}
		})
	}
}

// crowd is a node whose clients take turns.
type crowd struct {
	*testEnv
	count, turn int
	spent       int64 // nanoseconds of CPU time
	requests    map[oauth.GrantType]func(client string) []string
}

func newCrowd(b *testing.B, count int) *crowd {
	w := newTestEnv(b)
	w.allowPassword()
	for i := range count {
		w.createClient(strconv.Itoa(i), func(r *clients.Registration) { r.ExchangeSubjects = []string{api} })
		w.FSM.View().Client("default", strconv.Itoa(i)) // fills the cache
		w.writes = nil
	}
	return &crowd{testEnv: w, count: count, requests: w.benchRequests()}
}

// benchRequests returns, for each grant, a function that prepares the parameters of a client's request.
func (w *testEnv) benchRequests() map[oauth.GrantType]func(client string) []string {
	subject := string(w.login("0", "read", "resource", api).Token)
	w.createClient("app", func(*clients.Registration) {})
	realm := w.createRealm()
	return map[oauth.GrantType]func(string) []string{
		oauth.GrantClientCredentials: func(string) []string { return nil },
		oauth.GrantAuthorizationCode: func(id string) []string {
			return []string{"code", w.newCode(id, "read"), "redirect_uri", "https://app.example/cb"}
		},
		oauth.GrantRefreshToken:  func(id string) []string { return []string{"refresh_token", string(w.login(id, "read").Refresh)} },
		oauth.GrantDeviceCode:    func(id string) []string { return []string{"device_code", w.approvedDeviceCode(id, "read")} },
		oauth.GrantCIBA:          func(id string) []string { return []string{"auth_req_id", w.approvedCIBARequest(id, "openid")} },
		oauth.GrantPassword:      func(string) []string { return []string{"username", "alice", "password", phrase} },
		oauth.GrantJWTBearer:     func(string) []string { return []string{"assertion", w.signAssertion()} },
		oauth.GrantSAML2Bearer:   func(string) []string { return []string{"assertion", w.samlAssertion()} },
		oauth.GrantTokenExchange: func(string) []string { return []string{"subject_token", subject, "subject_token_type", access} },
		oauth.GrantNTLM: func(string) []string {
			return []string{"windows_token", base64.StdEncoding.EncodeToString([]byte(tokens.NewGrantID()))}
		},
		oauth.GrantKerberos: func(string) []string {
			return []string{"kerberos_realm", realm.Realm, "kerberos_token", realm.Token(w.t, "carol", w.Now())}
		},
	}
}

func cpuNanos(b *testing.B) int64 {
	var usage syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return usage.Utime.Nano() + usage.Stime.Nano()
}

func BenchmarkWorkloadAsksAgain(b *testing.B) {
	for name, way := range workloadWays {
		b.Run(name, func(b *testing.B) {
			w := newWorkloadEnv(b)
			jwt := w.signAssertion("sub", "job")
			for b.Loop() {
				must(way.send(w, jwt))(b)
			}
		})
	}
}

// BenchmarkThirdExchange exchanges a new token each time, as a service does. Give it a fixed count, such as -benchtime 20000x.
func BenchmarkThirdExchange(b *testing.B) {
	w := newExchangeEnv(b)
	w.createClient("last", func(r *clients.Registration) { r.ExchangeSubjects = []string{orders} })
	first := must(w.requestExchange("front", string(w.login("app", "read", "resource", api).Token), "audience", orders))(b)
	seconds := make([]string, b.N)
	for i := range seconds {
		seconds[i] = string(must(w.requestExchange("back", string(first.Token)))(b).Token)
	}

	b.ReportAllocs()
	b.ResetTimer()
	began := cpuNanos(b)
	pprof.Do(b.Context(), pprof.Labels("exchange", "third"), func(context.Context) {
		for _, token := range seconds {
			must(w.requestExchange("last", token, "audience", orders, "scope", "read"))(b)
		}
	})
	b.ReportMetric(float64(cpuNanos(b)-began)/float64(b.N), "cpu-ns/op")
}
