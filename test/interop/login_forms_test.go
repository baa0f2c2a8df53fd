package interop

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	keyraft "github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestEveryLoginFormCountsOnce runs the sweep over the login and account pages, against three nodes. They are in this
// process, so that the sweep can put their clock forward.
func TestEveryLoginFormCountsOnce(t *testing.T) {
	testsuite.Join(t, "browser-login")
	requirePrograms(t, "node", chromium())
	requireNodeModules(t, "browser")
	balancer := &slowBalancer{}
	front := httptest.NewServer(balancer)
	t.Cleanup(front.Close)
	issuer := strings.Replace(front.URL, "127.0.0.1", "localhost", 1) // passkeys need a name
	smtp, inbox := startInbox(t)

	var first *apitest.Node
	for i := range 3 {
		flags := map[string]string{
			"dev": "true", "node-id": fmt.Sprint("n", i+1), "issuer": issuer,
			"smtp-addr": smtp, "smtp-security": "none", "smtp-from": "login@id.example",
		}
		if first != nil {
			token := first.Admin(t).Await(201, "POST", "/admin/v1/cluster/join-tokens", `{"ttl":"10m","suffrage":"voter"}`).Field("token")
			maps.Copy(flags, map[string]string{"join": first.URL, "join-token": token})
		}
		node := apitest.StartWith(t, flags, func(cfg *keyraft.Config) { cfg.Now = balancer.now })
		if first == nil {
			first = node
		}
		at, err := url.Parse(node.URL)
		require.NoError(t, err)
		balancer.nodes = append(balancer.nodes, httputil.NewSingleHostReverseProxy(at))
	}

	runNode(t, "browser", []string{"KEYRAFT_ADDR=" + issuer, "KEYRAFT_TOKEN=" + first.AdminToken(), "KEYRAFT_INBOX=" + inbox}, "once.mjs")
}

// slowBalancer gives each request to the next node, and holds the nodes' clock. A browser controls it by headers:
//
//	X-Latency: the time that a round trip takes
//	X-Lose:    the first form with this value is carried out, but its answer is held until the browser gives up
//	X-Later:   puts the clock forward
type slowBalancer struct {
	nodes []http.Handler
	turn  atomic.Int64
	ahead atomic.Int64
	lost  sync.Map
}

func (b *slowBalancer) now() time.Time { return time.Now().Add(time.Duration(b.ahead.Load())) }

func (b *slowBalancer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if later, err := time.ParseDuration(r.Header.Get("X-Later")); err == nil {
		b.ahead.Add(int64(later))
		return
	}
	node := b.nodes[b.turn.Add(1)%int64(len(b.nodes))]
	if lose := r.Header.Get("X-Lose"); lose != "" && r.Method == http.MethodPost {
		if _, wasLost := b.lost.LoadOrStore(lose, true); !wasLost {
			node.ServeHTTP(httptest.NewRecorder(), r.WithContext(context.WithoutCancel(r.Context())))
			<-r.Context().Done()
			return
		}
	}

	if latency, err := time.ParseDuration(r.Header.Get("X-Latency")); err == nil && !strings.HasPrefix(r.URL.Path, "/assets/") {
		time.Sleep(latency)
	}
	node.ServeHTTP(w, r)
}
