package transport_test

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/cluster/transport"
)

// TestDialExplainsAnotherServiceOnThePort dials a plain HTTP server, and a proxy that ends TLS itself.
func TestDialExplainsAnotherServiceOnThePort(t *testing.T) {
	t.Parallel()
	self := listen(t, newCluster(t, "c1").config(t, "n1"))
	for _, start := range []func(*httptest.Server){(*httptest.Server).Start, (*httptest.Server).StartTLS} {
		other := httptest.NewUnstartedServer(http.NotFoundHandler())
		other.Config.ErrorLog = log.New(io.Discard, "", 0)
		start(other)
		addr := other.Listener.Addr().String()
		_, raftErr := self.RaftLayer().Dial(raft.ServerAddress(addr), wait)
		_, joinErr := transport.DialJoin(t.Context(), addr, [32]byte{})
		for _, err := range []error{raftErr, joinErr} {
			assert.ErrorContains(t, err, "check cluster_advertise_addr", other.URL)
		}
		other.Close()
	}
}
