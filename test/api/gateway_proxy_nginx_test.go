package api

import (
	"crypto/x509"
	"encoding/csv"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// nginxBackend offers HTTP/2 and has nginx's limits: it ends a connection after 1,000 requests, and refuses a body above 1 MiB.
const nginxBackend = `daemon off; master_process off; pid nginx.pid; error_log stderr crit; events {}
http {
	client_body_temp_path a; proxy_temp_path b; fastcgi_temp_path c; uwsgi_temp_path d; scgi_temp_path e;
	log_format calls '$status $request_uri';
	server {
		listen %s ssl http2;
		ssl_certificate cert.pem; ssl_certificate_key key.pem;
		access_log calls.log calls;
		location / { return 200 ok; }
	}
}`

// startNginxBackend returns the URL of an nginx with TLS, and its folder, which holds cert.pem and calls.log.
func startNginxBackend(t *testing.T) (url, dir string) {
	program := testsuite.Program(t, "nginx", "nginx-light")
	donor := httptest.NewTLSServer(nil) // of a free port and a certificate
	donor.Close()
	address := donor.Listener.Addr().String()
	key, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	require.NoError(t, err)

	dir = t.TempDir()
	for name, content := range map[string][]byte{
		"nginx.conf": fmt.Appendf(nil, nginxBackend, address),
		"cert.pem":   pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: donor.Certificate().Raw}),
		"key.pem":    pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}

	cmd := exec.CommandContext(t.Context(), program, "-p", dir, "-c", "nginx.conf")
	cmd.Stderr = t.Output()
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	testwait.Until(t, "nginx", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return donor.URL, dir
}

// postOrders sends the POSTs /shop/1 to /shop/count, 16 at once, and returns how often each status or error came.
func (f *forwardingFixture) postOrders(count int64) map[string]int64 {
	const callers = 16
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: callers}}
	defer client.CloseIdleConnections()
	post := func(number int64) string {
		response, err := client.Do(f.proxy.NewRequest("POST", fmt.Sprint("/shop/", number), `{"item":"tea"}`))
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		if _, err := io.Copy(io.Discard, response.Body); err != nil {
			return err.Error()
		}
		return response.Status
	}

	var (
		sent    atomic.Int64
		running sync.WaitGroup
		mu      sync.Mutex
	)
	results := map[string]int64{}
	for range callers {
		running.Go(func() {
			for number := sent.Add(1); number <= count; number = sent.Add(1) {
				result := post(number)
				mu.Lock()
				results[result]++
				mu.Unlock()
			}
		})
	}
	running.Wait()
	return results
}

// sumStatements adds up a column of the statements of shop, for the months of the given times.
func (f *forwardingFixture) sumStatements(column string, times ...time.Time) (sum int) {
	var months []string
	for _, at := range times {
		months = append(months, at.UTC().Format("2006-01"))
	}

	for _, month := range slices.Compact(months) {
		rows, err := csv.NewReader(strings.NewReader(f.Await(200, "GET", "/admin/v1/apis/shop/statement?month="+month, nil).Body)).ReadAll()
		require.NoError(f.t, err)
		for _, row := range rows[1:] {
			calls, err := strconv.Atoi(row[slices.Index(rows[0], column)])
			require.NoError(f.t, err)
			sum += calls
		}
	}
	return sum
}

func TestNginxBehindTheProxyGetsEachCallOnce(t *testing.T) {
	testsuite.Join(t, "proxies")
	const posts, uploads = 60_000, 60
	began := time.Now()
	backend, dir := startNginxBackend(t)
	f := &forwardingFixture{fixture: newFixture(t)}
	f.create("apis", object{"name": "shop", "context": "/shop", "subscription": "open", "backend": backend})
	flags := map[string]string{"proxy-listen": "127.0.0.1:0", "allow-backend": backend, "backend-cacert": filepath.Join(dir, "cert.pem")}
	f.proxy = f.runGateway(flags)["proxy_listen"].As("Bearer " + ownToken(f.createMachine("caller", object{}), ""))
	f.awaitTenantReceipt()

	assert.Equal(t, map[string]int64{"200 OK": posts}, f.postOrders(posts))
	for i := range uploads {
		header := []string{"Expect: 100-continue", "Accept: */*"}[i%2]
		assert.Regexp(t, "(?s)^413 .*nginx", f.upload(t, 8<<20, header), header)
	}

	var lines []string
	testwait.Until(t, "nginx's log", func() bool {
		log, err := os.ReadFile(filepath.Join(dir, "calls.log"))
		lines = slices.Collect(strings.Lines(string(log)))
		return err == nil && len(lines) >= posts+uploads
	})
	require.Equal(t, posts+uploads, len(lines))
	logged := map[string]int{}
	for _, line := range lines {
		logged[line]++
	}
	for number := 1; number <= posts; number++ {
		require.Equal(t, 1, logged[fmt.Sprintf("200 /shop/%d\n", number)], "POST %d", number)
	}
	assert.Equal(t, uploads, logged["413 /shop/upload\n"])

	testwait.Poll(func() bool { return f.sumStatements("served", began, time.Now()) >= len(lines) })
	assert.Equal(t, len(lines), f.sumStatements("served", began, time.Now()))
	assert.Zero(t, f.sumStatements("failed", began, time.Now()))
}
