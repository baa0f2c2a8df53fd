package transport_test

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/transport"
)

// TestAnotherServiceOnTheClusterPort dials a plain HTTP server, and a proxy that ends TLS itself.
func TestAnotherServiceOnTheClusterPort(t *testing.T) {
	t.Parallel()
	me := listen(t, newCluster(t, "c1").config(t, "n1"))
	for _, start := range []func(*httptest.Server){(*httptest.Server).Start, (*httptest.Server).StartTLS} {
		other := httptest.NewUnstartedServer(http.NotFoundHandler())
		other.Config.ErrorLog = log.New(io.Discard, "", 0)
		start(other)
		addr := other.Listener.Addr().String()
		_, raftErr := me.RaftLayer().Dial(raft.ServerAddress(addr), wait)
		_, joinErr := transport.DialJoin(t.Context(), addr, [32]byte{})
		for _, err := range []error{raftErr, joinErr} {
			if err == nil || !strings.Contains(err.Error(), "check cluster_advertise_addr") {
				t.Errorf("%s: %v", other.URL, err)
			}
		}
		other.Close()
	}
}
