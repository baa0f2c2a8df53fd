package httpapi

import (
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"
)

// AcceptWeight returns the weight, in thousandths, that the Accept header (RFC 9110 §12.5.1) gives to a media
// type. It ignores wildcards and returns -1 if the type is not listed.
func AcceptWeight(c *fasthttp.RequestCtx, media string) int {
	found := -1
	for _, value := range c.Request.Header.PeekAll(fasthttp.HeaderAccept) {
		for part := range strings.SplitSeq(string(value), ",") {
			name, params, _ := strings.Cut(part, ";")
			if strings.EqualFold(strings.Trim(name, " \t"), media) {
				found = ParseWeight(params)
			}
		}
	}
	return found
}

// AcceptsGzip reports whether the Accept-Encoding header explicitly allows gzip (RFC 9110 §12.5.3).
func AcceptsGzip(c *fasthttp.RequestCtx) bool {
	for item := range strings.SplitSeq(string(c.Request.Header.Peek(fasthttp.HeaderAcceptEncoding)), ",") {
		name, params, _ := strings.Cut(item, ";")
		if strings.EqualFold(strings.TrimSpace(name), "gzip") {
			return ParseWeight(params) > 0
		}
	}
	return false
}

// ParseWeight returns the q parameter of an Accept header element in thousandths. It returns 1000 if q is
// missing and 0 if q is invalid.
func ParseWeight(params string) int {
	for param := range strings.SplitSeq(params, ";") {
		name, value, _ := strings.Cut(param, "=")
		if !strings.EqualFold(strings.Trim(name, " \t"), "q") {
			continue
		}
		q, err := strconv.ParseFloat(strings.Trim(value, " \t"), 64)
		if err != nil || !(q >= 0 && q <= 1) {
			return 0
		}
		return int(q * 1000)
	}
	return 1000
}
