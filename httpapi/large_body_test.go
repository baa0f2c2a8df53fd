package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestLargeBodiesAreReadOnlyOnDemand(t *testing.T) {
	t.Parallel()
	const limit = 100_000
	s := start(t, httpapi.Config{Routes: []httpapi.Route{{
		Method: "POST", Path: "/large", Class: httpapi.Admin, MaxBody: limit, Timeout: testwait.Patience,
		Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
			if string(c.Host()) == "stranger" {
				return httpapi.NewProblem(403, "forbidden", "", "no")
			}
			if err := httpapi.ReadLargeBody(c, func() error { return nil }); err != nil {
				return err
			}
			return httpapi.WriteJSON(c, 200, len(c.PostBody()))
		},
	}}})
	for _, tt := range []struct {
		host         string
		size, status int
	}{{"stranger", limit, 403}, {"a", limit + 1, 413}, {"a", limit, 200}, {"a", 5, 200}} {
		text := strings.Repeat("a", tt.size)
		for framing, body := range map[string]string{
			fmt.Sprint("Content-Length: ", tt.size): text, "Transfer-Encoding: chunked": fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", tt.size, text),
		} {
			got := sendOne(t, s.addr, rawRequest("POST /large HTTP/1.1", "Host: "+tt.host, framing, "", body))
			assert.Equal(t, tt.status, got.status, "%v, %s", tt, framing)
			if tt.status == 200 {
				assert.Equal(t, fmt.Sprint(tt.size), got.body, framing)
			} else {
				assert.True(t, got.close, "%v, %s", tt, framing)
			}
		}
	}
}
