package server

import (
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"weak"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/server/process"
	"github.com/keyraft/keyraft/test/testutil/testkey"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestAStoppedServerIsFreed(t *testing.T) {
	s := serveOneTokenAndStop(t)
	// fasthttp 1.78.0 keeps its own server for ten more seconds (workerpool.go). The test keeps it for good, or
	// waiting would be enough to pass.
	defer runtime.KeepAlive(reflect.ValueOf(s.http).Elem().FieldByName("http").UnsafePointer())

	for part, isFreed := range map[string]func() bool{
		"the server":       watchFreed(s),
		"the HTTP server":  watchFreed(s.http),
		"the cluster node": watchFreed(s.node),
		"the services":     watchFreed(s.services),
		"the signing keys": watchFreed(s.services.SigningKeys),
	} {
		testwait.Until(t, "the collection of "+part, isFreed)
	}
}

func watchFreed[T any](value *T) func() bool {
	pointer := weak.Make(value)
	return func() bool {
		runtime.GC()
		return pointer.Value() == nil
	}
}

func serveOneTokenAndStop(t *testing.T) *Server {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	out := make(firstLine, 1)
	settings := nodeConfig(t, map[string]string{"data-dir": t.TempDir(), "dev": "true"})
	s, err := New(ctx, Config{Config: settings, Process: process.Process{Stdout: out}, RSAKeys: testkey.GenerateRSA})
	require.NoError(t, err)
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	var ready map[string]string
	require.NoError(t, json.Unmarshal(testwait.Receive(t, "the ready line", out), &ready))

	req, err := http.NewRequest(http.MethodPost, s.URL()+"/oauth2/token", strings.NewReader("grant_type=client_credentials"))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.SetBasicAuth(ready["client_id"], ready["client_secret"])
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	resp.Body.Close()
	assert.Equal(t, http.StatusOK, resp.StatusCode, "the token request got %s, want 200", resp.Status)

	stop()
	require.NoError(t, testwait.Receive(t, "the end of Run", ended))
	return s
}
