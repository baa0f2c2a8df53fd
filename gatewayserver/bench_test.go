package gatewayserver

import (
	"bufio"
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// BenchmarkValidateHandler measures what /validate adds to an empty responder, apart from the validation of
// the token. The benchmarks of package gateway measure that part.
func BenchmarkValidateHandler(b *testing.B) {
	who := &core.Identity{Subject: "shop", ClientID: "shop", Scope: "read", Issuer: "https://sts.example", Principal: "client"}
	s, err := New(Config{
		Check:  func(context.Context, core.Request) (core.Call, error) { return core.Call{Identity: who}, nil },
		Status: func() core.Status { return core.Status{} },
	})
	require.NoError(b, err)
	defer s.Shutdown(context.Background())

	raw := "GET /validate?api=orders HTTP/1.1\r\nHost: gw\r\nUser-Agent: curl\r\nAccept-Encoding: gzip\r\nAuthorization: Bearer " + strings.Repeat("a", 550) +
		"\r\nX-Forwarded-For: 127.0.0.1\r\nX-Forwarded-Host: api.example\r\nX-Forwarded-Method: GET\r\nX-Forwarded-Proto: https\r\nX-Forwarded-Uri: /orders/5\r\n\r\n"
	for name, handle := range map[string]fasthttp.RequestHandler{
		"empty":   func(c *fasthttp.RequestCtx) { c.SetStatusCode(fasthttp.StatusNoContent) },
		"gateway": s.http.Handler,
	} {
		b.Run(name, func(b *testing.B) {
			var c fasthttp.RequestCtx
			text := strings.NewReader(raw)
			in := bufio.NewReader(text)
			out := bufio.NewWriter(io.Discard)

			b.ReportAllocs()
			for b.Loop() {
				text.Reset(raw)
				c.Response.Reset()
				if err := c.Request.Read(in); err != nil {
					b.Fatal(err)
				}
				handle(&c)
				if err := c.Response.Write(out); err != nil || c.Response.StatusCode() != fasthttp.StatusNoContent {
					b.Fatal(c.Response.StatusCode(), err)
				}
			}
		})
	}
}
