package main

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"os/exec"
	"strings"
)

// A build that we compare with may still call an API's operations resources, and a gateway's backends upstreams.

// hasOldNames reports whether a build of keyraft is such a one.
func hasOldNames(ctx context.Context, bin string) bool {
	help, _ := exec.CommandContext(ctx, bin, "gateway", "--help").Output()
	return bytes.Contains(help, []byte("--upstream"))
}

// backendFlag returns the build's name for the gateway's flag --backend.
func (s *testbed) backendFlag(ctx context.Context) string {
	if s.o.isBase && hasOldNames(ctx, s.o.bin) {
		return "--upstream"
	}
	return "--backend"
}

// oldNames sends the admin API's requests in the words of such a build.
type oldNames struct{ next http.RoundTripper }

func (o oldNames) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body == nil || !strings.Contains(r.URL.Path, apisPath) {
		return o.next.RoundTrip(r)
	}

	defer func() { _ = r.Body.Close() }()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	body = bytes.ReplaceAll(body, []byte(`"operations":`), []byte(`"resources":`))

	renamed := r.Clone(r.Context())
	renamed.Body = io.NopCloser(bytes.NewReader(body))
	renamed.ContentLength = int64(len(body))
	renamed.GetBody = nil
	return o.next.RoundTrip(renamed)
}
