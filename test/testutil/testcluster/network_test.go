package testcluster

import (
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// TestFaultsHitEarlyConnections checks connections that were opened before their listener had a name. A leader
// opens such connections while a node joins. They once escaped every fault, so a muted leader kept its majority.
func TestFaultsHitEarlyConnections(t *testing.T) {
	t.Parallel()
	cases := map[string]struct {
		before, after func(*Network) // before and after the listener gets its name
		want          error
	}{
		"no fault":             {},
		"mute":                 {after: func(w *Network) { w.MuteNode("n1") }, want: os.ErrDeadlineExceeded},
		"freeze":               {after: func(w *Network) { w.FreezeNode("n2") }, want: os.ErrDeadlineExceeded},
		"cut":                  {after: func(w *Network) { w.CutLink("n1", "n2") }, want: net.ErrClosed},
		"cut before the start": {before: func(w *Network) { w.CutLink("n1", "n2") }, want: net.ErrClosed},
		"cut of another link":  {after: func(w *Network) { w.CutLink("n2", "n1") }},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.RunInProcess(t, func(t *testing.T) {
				w := newNetwork()
				listener, err := w.Listen("127.0.0.1:0")
				require.NoError(t, err)
				defer func() { _ = listener.Close() }()
				w.name("n1", "127.0.0.1:1")
				conn, err := w.dial(t.Context(), "n1", listener.Addr().String())
				require.NoError(t, err)
				defer func() { _ = conn.Close() }()

				if c.before != nil {
					c.before(w)
				}
				w.name("n2", listener.Addr().String())
				if c.after != nil {
					c.after(w)
				}
				accepted, err := listener.Accept()
				require.NoError(t, err)
				require.NoError(t, accepted.SetDeadline(time.Now().Add(time.Hour)))
				if _, err = conn.Write([]byte("x")); err == nil {
					_, err = accepted.Read(make([]byte, 1))
				}
				assert.ErrorIs(t, err, c.want)
			})
		})
	}
}
