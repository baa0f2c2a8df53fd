package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/keyraft/keyraft/tools/proc"
)

// exhaustFiles leaves a process without free file descriptors until each of its addresses has failed to accept
// a connection.
func (w *testEnv) exhaustFiles(p *proc.Process, addrs ...string) {
	w.t.Helper()
	var limit unix.Rlimit
	require.NoError(w.t, unix.Prlimit(p.PID(), unix.RLIMIT_NOFILE, nil, &limit))
	require.NoError(w.t, unix.Prlimit(p.PID(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: limit.Max}, nil))
	for _, addr := range addrs {
		defer must(dial(addr))(w.t).Close()
	}
	w.await("a warning for each listener", func(context.Context) error {
		if strings.Count(p.ReadLog(), "cannot accept connections") < len(addrs) {
			return errors.New(p.LogTail(5))
		}
		return nil
	})
	require.NoError(w.t, unix.Prlimit(p.PID(), unix.RLIMIT_NOFILE, &limit, nil))
}

// TestNoFileDescriptorsLeft checks that a node and a gateway accept connections again after they have run
// out of file descriptors.
func TestNoFileDescriptorsLeft(t *testing.T) {
	t.Parallel()
	w, n := startSingleNode(t, "--ops-addr", "127.0.0.1:0")
	g := w.startGateway("gw1", []*node{n}, "--ext-authz-listen", "127.0.0.1:0", "--ext-authz-grpc-listen", "127.0.0.1:0")
	var listens map[string]string
	require.NoError(t, json.Unmarshal([]byte(g.ready.Line), &listens))
	w.exhaustFiles(g.proc, listens["listen"], listens["ext_authz_listen"], listens["ext_authz_grpc_listen"])
	w.exhaustFiles(n.proc, n.ready.APIAddr, n.ready.OpsAddr)

	w.http.CloseIdleConnections()
	token := must(n.IssueToken(w.stepContext(), w.client, ""))(t)
	g.assertResult(t, token, http.StatusNoContent, "")
}
