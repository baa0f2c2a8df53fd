// Package followers runs real services that follow the revocation feed against a real cluster.
package followers

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	audience  = "https://orders.example.com"
	bound     = 12 * time.Second
	startTime = 5 * time.Minute
)

// settings is what a service needs to know of the cluster. Tokens are signed with ES256, and have the scope "read".
type settings struct {
	Issuer, JWKS, Audience     string
	Nodes                      []string
	Credential, CredentialFile string
	Instance                   string // the name that the service must have on receipts
	Bound                      time.Duration
}

// env returns the settings as environment variables.
func (s settings) env() []string {
	return []string{
		"KEYRAFT_ISSUER=" + s.Issuer, "KEYRAFT_JWKS=" + s.JWKS, "KEYRAFT_AUDIENCE=" + s.Audience, "KEYRAFT_NODES=" + strings.Join(s.Nodes, ","),
		"KEYRAFT_CREDENTIAL=" + s.Credential, "KEYRAFT_INSTANCE=" + s.Instance,
		"KEYRAFT_BOUND_MS=" + strconv.FormatInt(s.Bound.Milliseconds(), 10),
	}
}

// service is a running program that follows the feed.
type service struct {
	// Accepts uses a token once. The error is for anything that is neither success nor a refusal of the token.
	Accepts func(token string) (bool, error)
	// Stop, if set, shuts the service down in its usual way, after which it must have signed off.
	Stop func()
	// LingerMS is what its line on a receipt must say about open connections.
	LingerMS int64
}

// launcher starts a service, which ends with the test. It need not wait until the service is ready.
type launcher func(t *testing.T, s settings) service

// startProgram starts a process that ends with the test, and shows its log after a failure.
func startProgram(t *testing.T, spec proc.Spec) *proc.Process {
	t.Helper()
	spec.Log = filepath.Join(t.TempDir(), "log")
	p, err := proc.Start(spec)
	require.NoError(t, err)
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			out, _ := os.ReadFile(spec.Log + ".out")
			t.Logf("%s:\n%s\n%s", spec.Bin, p.LogTail(30), out[max(len(out)-4096, 0):])
		}
	})
	return p
}

func freePort(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return strings.TrimPrefix(l.Addr().String(), "127.0.0.1:")
}

// httpService is a service that answers a GET of address with 2xx, or refuses it with 401 or 503.
func httpService(t *testing.T, p *proc.Process, address string) service {
	client := proc.NewHTTP()
	return service{
		Stop: func() { p.Terminate(time.Minute) },
		Accepts: func(token string) (bool, error) {
			select {
			case <-p.Done():
				t.Fatalf("the service at %s has exited", address)
			default:
			}
			err := proc.API{Base: address, Token: token, HTTP: client}.Call(t.Context(), "GET", "", nil, nil)
			if status := proc.StatusOf(err); status == http.StatusUnauthorized || status == http.StatusServiceUnavailable {
				return false, nil
			}
			return err == nil, err
		},
	}
}

// rig is a cluster of three nodes with its services. They reach the nodes through links that a test can cut.
type rig struct {
	*proc.Cluster
	t        *testing.T
	client   proc.Client
	links    []string
	isCut    [3]atomic.Bool
	services map[string]service
}

func startRig(t *testing.T) *rig {
	t.Helper()
	c, err := proc.NewCluster(testsuite.Keyraft(t), t.TempDir(), 0, 0, 0)
	require.NoError(t, err)
	c.Flags = []string{"--storage-stall-limit", "1m"}
	t.Cleanup(func() {
		for _, n := range c.Nodes {
			if n.Proc != nil {
				n.Proc.Kill()
			}
		}
		if t.Failed() {
			t.Log(c.LogTails())
		}
	})
	r := &rig{Cluster: c, t: t, services: map[string]service{}}
	require.NoError(t, c.Run(r.step()))
	for i, n := range c.Nodes {
		r.links = append(r.links, startLink(t, n.Base, &r.isCut[i]))
	}
	r.client, err = c.Nodes[0].CreateClient(r.step(), object{"default_audience": audience})
	require.NoError(t, err)
	return r
}

// startLink returns the address of a proxy that drops its connections while it is cut or the node is dead.
func startLink(t *testing.T, node string, isCut *atomic.Bool) string {
	target, err := url.Parse(node)
	require.NoError(t, err)
	proxy := &httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.SetURL(target) },
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		ModifyResponse: func(*http.Response) error {
			if isCut.Load() {
				return io.ErrClosedPipe
			}
			return nil
		},
	}
	link := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isCut.Load() {
			panic(http.ErrAbortHandler)
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(link.Close)
	return link.URL
}

// cutLinks cuts the links to the first n nodes, and mends the others.
func (r *rig) cutLinks(n int) {
	for i := range r.isCut {
		r.isCut[i].Store(i < n)
	}
}

type object = map[string]any

func (r *rig) step() context.Context {
	ctx, cancel := context.WithTimeout(r.t.Context(), 2*time.Minute)
	r.t.Cleanup(cancel)
	return ctx
}

// call sends a request with the admin token to the first node, which is also the issuer and never dies.
func (r *rig) call(method, path string, body, into any) {
	r.t.Helper()
	require.NoError(r.t, r.Nodes[0].Write(r.step(), method, path, body, into), "%s %s", method, path)
}

func (r *rig) cli(args ...string) string {
	r.t.Helper()
	cmd := exec.CommandContext(r.step(), r.Bin, args...)
	cmd.Env = append(os.Environ(), "KEYRAFT_ADDR="+r.Nodes[0].Base, "KEYRAFT_TOKEN="+r.Admin)
	out, err := cmd.CombinedOutput()
	require.NoError(r.t, err, "%s", out)
	return string(out)
}

// launch starts the services with credentials for revocations only, and waits until they accept tokens.
func (r *rig) launch(launchers map[string]launcher) {
	r.t.Helper()
	issuer := r.Nodes[0].Ready.Issuer
	for name, launch := range launchers {
		file := filepath.Join(r.t.TempDir(), "credential")
		r.cli("gateway", "register", name, "--revocations-only", "--credential-out", file)
		credential, err := os.ReadFile(file)
		require.NoError(r.t, err)
		r.services[name] = launch(r.t, settings{
			Issuer: issuer, JWKS: issuer + "/oauth2/jwks", Audience: audience, Nodes: r.links,
			Credential: strings.TrimSpace(string(credential)), CredentialFile: file, Instance: name, Bound: bound,
		})
	}
	r.awaitAccepted(r.issue())
}

func (r *rig) issue() (token string) {
	r.t.Helper()
	require.NoError(r.t, proc.RetryUntil(r.step(), "a token", func(ctx context.Context) (err error) {
		token, err = r.Nodes[0].IssueToken(ctx, r.client, "read")
		return err
	}))
	return token
}

func (r *rig) awaitAccepted(token string) {
	r.t.Helper()
	for name, s := range r.services {
		var last error
		for end := time.Now().Add(startTime); ; time.Sleep(250 * time.Millisecond) {
			var ok bool
			if ok, last = s.Accepts(token); ok {
				break
			}
			require.True(r.t, time.Now().Before(end), "%s does not accept a good token: %v", name, last)
		}
	}
}

// assertRefused asks each service only once, since a complete receipt leaves nothing to wait for.
func (r *rig) assertRefused(what, token string) {
	r.t.Helper()
	for name, s := range r.services {
		ok, err := s.Accepts(token)
		require.NoError(r.t, err, name)
		assert.False(r.t, ok, "%s accepts %s", name, what)
	}
}

type receipt struct {
	Complete bool
	Receipt  []struct {
		Instance, Reason string
		OK               bool
		LingerMS         int64 `json:"linger_ms"`
	}
}

// confirmed returns the linger_ms of each process that has confirmed, by its name.
func (r receipt) confirmed() map[string]int64 {
	all := map[string]int64{}
	for _, line := range r.Receipt {
		if line.OK && line.Reason == "" {
			all[line.Instance] = line.LingerMS
		}
	}
	return all
}

// revoke revokes a token, and returns its complete receipt.
func (r *rig) revoke(token string) (got receipt) {
	r.t.Helper()
	r.call("POST", "/admin/v1/revocations?wait=gateways&timeout=20s", object{"token": token}, &got)
	if !got.Complete {
		return r.awaitReceipt()
	}
	return got
}

// awaitReceipt returns the complete receipt for all changes so far.
func (r *rig) awaitReceipt() (got receipt) {
	r.t.Helper()
	testwait.Within(r.t, 2*time.Minute, "a complete receipt", func() bool {
		got = receipt{}
		return r.Nodes[0].Call(r.t.Context(), "GET", "/admin/v1/receipt?timeout=20s", nil, &got) == nil && got.Complete
	})
	return got
}

// revokeOne revokes a token that all services have accepted, checks the effect, and returns the token.
func (r *rig) revokeOne(when string) string {
	r.t.Helper()
	kept, revoked := r.issue(), r.issue()
	r.awaitAccepted(revoked)
	r.revoke(revoked)
	r.assertRefused("a token that was revoked "+when, revoked)
	r.awaitAccepted(kept)
	r.assertRefused("with fresh data a token that was revoked "+when, revoked)
	var confirmed map[string]int64
	testwait.Until(r.t, "all services on a receipt "+when, func() bool {
		confirmed = r.awaitReceipt().confirmed()
		return len(confirmed) == len(r.services)
	})
	for name, s := range r.services {
		assert.Contains(r.t, confirmed, name)
		assert.Equal(r.t, s.LingerMS, confirmed[name], "linger_ms of %s", name)
	}
	return revoked
}

// runScenario takes services, by their names on receipts, through everything that a follower must get right.
func runScenario(t *testing.T, launchers map[string]launcher) {
	r := startRig(t)
	early := r.issue()
	r.revoke(early)
	r.cutLinks(2) // so that they follow the node that will die
	r.launch(launchers)
	r.assertRefused("a token that was revoked before its start", early)
	r.revokeOne("while all nodes run")

	token := r.issue()
	r.call("PATCH", "/admin/v1/key-managers/resident", object{"enabled": false}, nil)
	r.awaitReceipt()
	r.assertRefused("a token of a disabled key manager", token)
	r.call("PATCH", "/admin/v1/key-managers/resident", object{"enabled": true}, nil)

	backup := filepath.Join(t.TempDir(), "backup")
	r.cli("operator", "snapshot", "save", backup)
	revoked, lost := r.revokeOne("after the backup"), r.issue()
	r.awaitAccepted(lost)
	r.cli("operator", "snapshot", "restore", backup, "--yes")
	r.awaitReceipt()
	r.assertRefused("a token from after the backup", lost)
	r.revokeOne("after the restore")
	r.assertRefused("a token that was revoked before the restore", revoked)

	r.Nodes[2].Proc.Kill()
	r.cutLinks(0)
	r.revokeOne("after its node's death")

	kept, unheard := r.issue(), r.issue()
	r.cutLinks(3)
	assert.Empty(t, r.revoke(unheard).confirmed())
	r.assertRefused("a token that was revoked while it was cut off", unheard)
	r.assertRefused("a token although its data is stale", kept)
	r.cutLinks(0)
	r.awaitAccepted(kept)
	r.assertRefused("after its return a token that was revoked meanwhile", unheard)

	for name, s := range r.services {
		if s.Stop == nil {
			continue
		}
		s.Stop()
		listed, err := proc.List[struct{ Instance string }](r.step(), r.Nodes[0].API, "/admin/v1/gateways")
		require.NoError(t, err)
		assert.NotContains(t, listed, struct{ Instance string }{name}, "it has not signed off")
	}
}
