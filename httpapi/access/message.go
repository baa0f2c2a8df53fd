package access

import (
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/tenants/audit"
)

func checkMessage(c *fasthttp.RequestCtx) error {
	all := c.Request.Header.PeekAll(audit.MessageHeader)
	if len(all) > 1 || len(all) == 1 && (len(all[0]) > audit.MaxMessage || !utf8.Valid(all[0])) {
		return InvalidField(audit.MessageHeader, "send one line of UTF-8 with at most %d bytes, such as a commit's hash and subject", audit.MaxMessage)
	}
	return nil
}
