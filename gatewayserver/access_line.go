package gatewayserver

import (
	"cmp"
	"encoding/json/jsontext"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
)

const (
	// accessTime has a fraction of fixed length, which GoAccess needs.
	accessTime = "2006-01-02T15:04:05.000Z"

	// The most bytes that a line takes from what a caller can choose.
	maxLoggedPath = 1024
	maxLoggedName = 256
)

// addCall logs a call that has ended. api is nil if it belongs to none. Every line has all fields.
func (l *AccessLog) addCall(api *match.API, in *inputs) {
	o, who, secrets := &in.outcome, in.findCaller(), in.listSecrets()
	path := secrets.hideIn(cutToPath(in.values[inURI]), maxLoggedPath)
	var tenant, apiName, tool string
	if api != nil {
		tenant = api.Tenant
		apiName = api.Name
	}
	if api != nil && api.MCP != nil {
		tool = secrets.hideIn(strings.Join(match.CalledTools(in.mcp), ","), maxLoggedName)
	}

	line := append(make([]byte, 0, 1024), `{"time":"`...)
	line = o.began.UTC().AppendFormat(line, accessTime)
	line = appendText(line, `","request_id":`, in.chooseRequestID())
	line = append(line, `,"address":"`...)
	line = in.callerAddress().AppendTo(line)
	line = appendText(line, `","caller":`, cmp.Or(who.Subject, who.ClientID))
	line = appendText(line, `,"client_id":`, who.ClientID)
	line = appendText(line, `,"application":`, who.Application)
	line = appendText(line, `,"key_type":`, who.KeyType)
	line = appendText(line, `,"tenant":`, cmp.Or(tenant, who.Tenant))
	line = appendText(line, `,"api":`, apiName)
	line = appendText(line, `,"method":`, secrets.hideIn(in.values[inMethod], maxLoggedName))
	line = appendText(line, `,"path":`, cmp.Or(path, "-")) // GoAccess skips a line with an empty one
	line = appendText(line, `,"tool":`, tool)
	line = strconv.AppendInt(append(line, `,"status":`...), int64(o.status), 10)
	line = appendText(line, `,"reason":`, string(o.reason))
	line = strconv.AppendInt(append(line, `,"bytes":`...), o.bytes, 10)
	line = appendSeconds(line, `,"duration":`, time.Since(o.began))
	line = appendSeconds(line, `,"backend_duration":`, o.backendWait)
	line = appendText(line, `,"listener":`, o.via)
	l.add(append(line, "}\n"...))
}

// findCaller returns who has made a call, as far as its token or API key was authentic.
func (in *inputs) findCaller() core.Identity {
	switch refusal := in.outcome.refusal; {
	case in.call.Identity != nil:
		return *in.call.Identity
	case refusal != nil:
		return core.Identity{Tenant: refusal.Tenant, ClientID: refusal.ClientID}
	}
	return core.Identity{}
}

// cutToPath returns a request's target without query and fragment, and without the authority if it is a whole URL.
func cutToPath(target string) string {
	path, _, _ := strings.Cut(target, "?")
	path, _, _ = strings.Cut(path, "#")
	if scheme, rest, found := strings.Cut(path, "://"); found && !strings.Contains(scheme, "/") {
		_, path, _ = strings.Cut(rest, "/")
		return "/" + path
	}
	return path
}

func appendText(line []byte, key, value string) []byte {
	start := len(line) + len(key)
	line, _ = jsontext.AppendQuote(append(line, key...), value) // it has replaced what is not UTF-8
	if !strings.ContainsFunc(value, misleadsReader) {
		return line
	}

	quoted := string(line[start:])
	line = line[:start]
	for _, c := range quoted {
		if misleadsReader(c) {
			line = fmt.Appendf(line, `\u%04x`, c)
		} else {
			line = utf8.AppendRune(line, c)
		}
	}
	return line
}

// misleadsReader reports whether JSON allows a character as it is, although it reorders a line on the screen, ends it, or controls a
// terminal.
func misleadsReader(c rune) bool {
	return c >= 0x7f && (unicode.IsControl(c) || unicode.In(c, unicode.Bidi_Control, unicode.Zl, unicode.Zp))
}

// appendSeconds writes six decimals. A float would take several times as long.
func appendSeconds(line []byte, key string, d time.Duration) []byte {
	line = strconv.AppendInt(append(line, key...), int64(d/time.Second), 10)
	point := len(line)
	line = strconv.AppendInt(line, (time.Second + d%time.Second).Microseconds(), 10) // a 1, and six digits
	line[point] = '.'
	return line
}
