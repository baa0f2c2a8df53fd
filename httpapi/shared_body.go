package httpapi

import (
	"bytes"
	"compress/gzip"
	"fmt"

	"github.com/valyala/fasthttp"
)

// SetSharedBody makes data the response's body without copying it, so that a slow reader holds no memory of its own. Nobody may
// change data afterwards.
func SetSharedBody(c *fasthttp.RequestCtx, data []byte) { c.Response.SetBodyRaw(data) }

// SetGzippedBody is SetSharedBody for data that is compressed with gzip. For a client that does not accept that, it unpacks the data
// as the client reads. It fails if the data has no gzip header.
func SetGzippedBody(c *fasthttp.RequestCtx, packed []byte) error {
	c.Response.Header.Set(fasthttp.HeaderVary, fasthttp.HeaderAcceptEncoding)
	if AcceptsGzip(c) {
		c.Response.Header.Set(fasthttp.HeaderContentEncoding, "gzip")
		SetSharedBody(c, packed)
		return nil
	}

	text, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return fmt.Errorf("unpack the response: %w", err)
	}
	c.SetBodyStream(text, -1)
	return nil
}
