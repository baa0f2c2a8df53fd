package main

import (
	"encoding/json"
	"net"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// serve runs the program's server and returns its URL.
func serve(t *testing.T, alg string, opaque bool) (*server, string) {
	t.Helper()
	signer, err := newSigner(alg)
	require.NoError(t, err)
	s, err := newServer(signer, opaque, 100)
	require.NoError(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	web := &fasthttp.Server{Handler: s.handle}
	done := make(chan error, 1)
	go func() { done <- web.Serve(ln) }()
	t.Cleanup(func() {
		assert.NoError(t, web.Shutdown())
		err := <-done
		assert.NoError(t, err)
	})
	return s, "http://" + ln.Addr().String()
}

// TestCeilingServesTheLoadGenerator issues both token formats.
func TestCeilingServesTheLoadGenerator(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		opaque bool
		form   bool
	}{
		{"jwt", false, true},
		{"jwt", false, false},
		{"opaque", true, true},
	} {
		s, url := serve(t, "EdDSA", tt.opaque)
		target := loadgen.Target{Servers: []string{url}, Client: loadgen.Credentials{ID: s.id, Secret: s.secret, Form: tt.form}}
		workers, err := target.NewWorkers(t.Context(), 2, loadgen.Mix{Issue: 1}, 10)
		require.NoError(t, err)
		for n := range uint64(40) {
			require.Empty(t, workers[n%2].Do(n).Kind, "%s, operation %d", tt.name, n)
		}
		for _, w := range workers {
			w.Close()
		}
		target.Client.Secret += "x"
		_, err = target.NewWorkers(t.Context(), 1, loadgen.Mix{Issue: 1}, 1)
		assert.ErrorContains(t, err, "401 invalid_client", "a wrong secret")
	}
}

// TestIssuedTokensVerify checks that each kind of token verifies, so the benchmark measures real work.
func TestIssuedTokensVerify(t *testing.T) {
	t.Parallel()
	for _, alg := range []string{"ES256", "ES256-deterministic", "EdDSA", "RS256"} {
		s, err := newSigner(alg)
		require.NoError(t, err)
		m, w := newMinter(s), new(work)
		for range map[bool]int{true: 300, false: 3}[s.alg == "ES256"] { // short r and s come once in 256
			require.NoError(t, m.mintToken(w, []byte("client-7"), time.Unix(1_800_000_000, 0)))
			token, err := jose.ParseSigned(string(w.token), []jose.SignatureAlgorithm{jose.SignatureAlgorithm(s.alg)})
			require.NoError(t, err, alg)
			payload, err := token.Verify(s.public)
			require.NoError(t, err, alg)
			var claims struct {
				Sub, JTI string
				Exp      int64
			}
			err = json.Unmarshal(payload, &claims)
			require.NoError(t, err, "%s: %s", alg, payload)
			require.Equal(t, "client-7", claims.Sub, alg)
			require.NotEmpty(t, claims.JTI, alg)
			require.EqualValues(t, 1_800_003_600, claims.Exp, alg)
		}
	}
	_, err := newSigner("none")
	assert.Error(t, err, "none is an algorithm")
}
