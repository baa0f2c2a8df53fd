package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/server/process"
	"github.com/keyraft/keyraft/test/testutil/testkey"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestOnlyHealthChecksNeedNoHost(t *testing.T) {
	t.Parallel()
	cfg := nodeConfig(t, map[string]string{"data-dir": t.TempDir(), "dev": "true"})

	runUntilReady(t, cfg, func(ready map[string]any) {
		for path, want := range map[string]int{"/livez": 200, "/readyz": 200, "/metrics": 400, "/openapi.json": 400, "/nowhere": 400} {
			conn, err := net.Dial("tcp", ready["api_addr"].(string))
			require.NoError(t, err)
			_, err = fmt.Fprintf(conn, "GET %s HTTP/1.0\r\n\r\n", path)
			require.NoError(t, err)

			resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
			require.NoError(t, err)
			assert.Equal(t, want, resp.StatusCode, path)
			require.NoError(t, resp.Body.Close())
			require.NoError(t, conn.Close())
		}
	})
}

func TestFatalErrorEndsTheShutdownDelay(t *testing.T) {
	t.Parallel()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	out := make(firstLine, 1)
	cfg := nodeConfig(t, map[string]string{"data-dir": t.TempDir(), "shutdown-delay": "10m"})
	s, err := New(ctx, Config{Config: cfg, Process: process.Process{Stdout: out}, RSAKeys: testkey.GenerateRSA})
	require.NoError(t, err)
	defer s.node.Kill()

	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	testwait.Until(t, "the ready line", func() bool { return len(out) > 0 })
	stop()
	testwait.Until(t, "the delay", s.isStopping.Load)

	errDisk := errors.New("the disk has failed")
	s.fatal <- errDisk
	testwait.Until(t, "the end of the node", func() bool { return len(ended) > 0 })
	assert.ErrorIs(t, <-ended, errDisk)
}
