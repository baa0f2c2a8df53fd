package httpapi

import (
	"bytes"
	"errors"
	"io"
	"math"

	"github.com/valyala/fasthttp"
)

// bypassChunkDecoder turns off fasthttp's decoding of a chunked body, so that a stricter decoder can read it.
// fasthttp accepts unlimited chunk extensions and white space after a size, which can enable request
// smuggling. Setting a huge Content-Length makes fasthttp pass on the raw bytes. As a side effect,
// fasthttp closes the connection after the response.
func bypassChunkDecoder(h *fasthttp.RequestHeader) fasthttp.RequestConfig {
	if h.ContentLength() != -1 { // not chunked
		return fasthttp.RequestConfig{}
	}
	h.SetContentLength(math.MaxInt)
	return fasthttp.RequestConfig{MaxRequestBodySize: 1}
}

const (
	maxSizeLine     = 8 + 2   // bytes: up to 8 hex digits and CRLF
	maxTrailers     = 1 << 10 // bytes, of all trailer lines
	chunkBuffer     = 4 << 10 // bytes: more than a size line or the trailers
	freeChunks      = 1 << 10 // number of chunks that are allowed regardless of size
	minAverageChunk = 16      // bytes of data required for each further chunk
)

var (
	errChunks     = errors.New("the chunks of the body are malformed: a size is up to 8 hex digits and CRLF, without an extension")
	errTinyChunks = errors.New("the chunks of the body are too many and too small")
)

// chunkedReader strictly decodes the chunked transfer coding (RFC 9112 §7.1). It rejects extensions, white
// space, bare LF and too many tiny chunks. It rejects trailer fields that the server would interpret as
// headers, and drops the others. It may read past the body, so the connection must be closed afterwards.
type chunkedReader struct {
	raw     io.Reader
	buf     [chunkBuffer]byte
	at, end int   // buf[at:end] is buffered but not yet consumed
	left    int64 // bytes left in the current chunk
	count   int64 // chunks so far
	total   int64 // data bytes so far
	err     error // returned by every later Read
}

// Read reads body data without the chunk framing. It returns io.EOF after the last chunk.
func (d *chunkedReader) Read(p []byte) (int, error) {
	if len(p) == 0 || d.err != nil {
		return 0, d.err
	}
	if d.left == 0 {
		if d.err = d.nextChunk(); d.err != nil {
			return 0, d.err
		}
	}
	p = p[:min(int64(len(p)), d.left)]
	n := copy(p, d.buf[d.at:d.end])
	d.at += n
	if n == 0 {
		var err error
		if n, err = d.raw.Read(p); n == 0 && err != nil {
			d.err = unexpectedEOF(err)
			return 0, d.err
		}
	}
	d.left -= int64(n)
	return n, nil
}

// nextChunk reads the size of the next chunk. It returns io.EOF after the last chunk.
func (d *chunkedReader) nextChunk() error {
	if d.count > 0 {
		if line, err := d.readLine(2); err != nil || len(line) != 0 {
			return orMalformed(err)
		}
	}
	line, err := d.readLine(maxSizeLine)
	if err != nil || len(line) == 0 {
		return orMalformed(err)
	}
	for _, b := range line {
		if !isHexDigit(b) {
			return errChunks
		}
		d.left = d.left<<4 | int64(unhex(b))
	}
	if d.left == 0 {
		return d.readTrailers()
	}
	d.count++
	d.total += d.left
	if d.count > freeChunks+d.total/minAverageChunk {
		return errTinyChunks
	}
	return nil
}

// readTrailers validates and discards the trailer fields after the last chunk. It returns io.EOF on success.
func (d *chunkedReader) readTrailers() error {
	var f headerInfo
	for size := 0; ; {
		line, err := d.readLine(maxTrailers - size)
		if err != nil {
			return orMalformed(err)
		}
		if len(line) == 0 {
			return io.EOF
		}
		if v := checkHeaderLine(line, &f); v.status != 0 || f.seen != 0 {
			return errChunks
		}
		size += len(line) + 2
	}
}

// readLine returns the next line without its CRLF. The slice is valid until the next read.
func (d *chunkedReader) readLine(limit int) ([]byte, error) {
	for {
		have := d.buf[d.at:d.end]
		if i := bytes.IndexByte(have[:min(len(have), max(limit, 0))], '\n'); i >= 0 {
			if i == 0 || have[i-1] != '\r' {
				return nil, errChunks
			}
			d.at += i + 1
			return have[:i-1], nil
		}
		if len(have) >= limit {
			return nil, errChunks
		}
		if d.at > 0 {
			d.at = 0
			d.end = copy(d.buf[:], have)
		}
		n, err := d.raw.Read(d.buf[d.end:])
		if d.end += n; n == 0 && err != nil {
			return nil, unexpectedEOF(err)
		}
	}
}

func orMalformed(err error) error {
	if err == nil {
		return errChunks
	}
	return err
}

// unexpectedEOF converts io.EOF to io.ErrUnexpectedEOF and returns other errors unchanged.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// sizedReader reads a body with a Content-Length. fasthttp's stream ends as usual if the connection ends sooner, and a form without
// its last parameter, such as scope, can ask for more than the whole one.
type sizedReader struct {
	raw  io.Reader
	left int // bytes
}

// Read returns io.ErrUnexpectedEOF if the body is cut short.
func (s *sizedReader) Read(p []byte) (int, error) {
	n, err := s.raw.Read(p)
	if s.left -= n; s.left > 0 {
		err = unexpectedEOF(err)
	}
	return n, err
}

// bodyReader returns a reader for the unread part of the request body, or nil if there is none.
func (r *request) bodyReader(c *fasthttp.RequestCtx) io.Reader {
	switch stream := c.RequestBodyStream(); {
	case stream == nil:
		return nil
	case !r.headers.chunked:
		if r.sized.raw == nil {
			r.sized = sizedReader{raw: stream, left: c.Request.Header.ContentLength()}
		}
		return &r.sized
	case r.chunks == nil:
		r.chunks = &chunkedReader{raw: stream}
	}
	return r.chunks
}

// BodyReader returns a reader for the request body, valid until the handler returns. If the route has
// Route.Stream set, the body is read from the connection and has no size limit.
func BodyReader(c *fasthttp.RequestCtx) io.Reader {
	if r := requestOf(c); r != nil {
		if body := r.bodyReader(c); body != nil {
			return body
		}
	}
	return bytes.NewReader(c.PostBody())
}
