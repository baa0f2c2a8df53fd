package gatewayapi

import (
	"bytes"
	"cmp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
)

// pollRequest holds the parsed parameters and headers of a gateway's poll.
type pollRequest struct {
	since     uint64
	confirmed uint64 // at most since; see wire.ParamConfirmed
	wantsAll  bool   // a follower begins anew, so it misses nothing that has expired
	wait      time.Duration
	epoch     uint64
	hasEpoch  bool
	hash      string // see wire.ParamHash
	process
	enforced   string // the kinds of revocation that the gateway asks for and understands
	kinds      string // sorted and comma-separated; "" selects the endpoint's default
	extraKinds string // additional kinds; see selectRegistryKinds
	proto      bool
	failOpen   bool
	declared   bool // the gateway declared its fail mode
	bound      time.Duration
	linger     int64 // see wire.Confirmation.LingerMS

	credentialsFor  []string // see wire.HeaderCredentials
	backends        []string // see wire.HeaderBackends
	unreportedSince int64    // see wire.HeaderUnreported
}

// revocationKinds lists the event kinds that are revocations. keysKind is the kind for key changes.
const (
	revocationKinds = wire.RevocationKinds
	keysKind        = wire.KindKeys
	defaultKinds    = revocationKinds + "," + keysKind
)

func parsePollRequest(c *fasthttp.RequestCtx) (*pollRequest, error) {
	values, err := httpapi.ParseQuery(c)
	if err != nil {
		return nil, err
	}

	q := &pollRequest{hash: values.Get(wire.ParamHash)}
	if q.since, err = parsePosition("since", values.Get("since")); err != nil {
		return nil, err
	}
	if q.confirmed, err = parseConfirmed(values.Get(wire.ParamConfirmed), q.since); err != nil {
		return nil, err
	}
	if text := values.Get("epoch"); text != "" {
		q.hasEpoch = true
		if q.epoch, err = parsePosition("epoch", text); err != nil {
			return nil, err
		}
	}

	if q.wait, err = parseWait(values.Get("wait")); err != nil {
		return nil, err
	}
	if q.kinds, err = parseKinds(values.Get("kinds")); err != nil {
		return nil, err
	}
	q.extraKinds = selectRegistryKinds(values.Get(wire.ParamAlso))
	q.enforced = enforcedKinds(q.kinds, string(c.Request.Header.Peek(wire.HeaderKinds)))

	if q.process, err = readProcess(c, values.Get("instance")); err != nil {
		return nil, err
	}
	if q.credentialsFor, err = readEntries(c, wire.HeaderCredentials); err != nil {
		return nil, err
	}
	if q.backends, err = readEntries(c, wire.HeaderBackends); err != nil {
		return nil, err
	}
	if since := c.Request.Header.Peek(wire.HeaderUnreported); len(since) > 0 {
		q.unreportedSince, _ = strconv.ParseInt(string(since), 10, 64) // a fault in it must not keep revocations from the gateway
	}

	accept := c.Request.Header.PeekAll(fasthttp.HeaderAccept)
	q.proto = len(accept) == 1 && string(accept[0]) == wire.TypeProto || prefersProto(string(bytes.Join(accept, []byte(","))))
	return q, q.parseFailMode(string(c.Request.Header.Peek(wire.HeaderFailMode)), string(c.Request.Header.Peek(wire.HeaderBound)))
}

// readEntries returns the entries of a header that lists backends.
func readEntries(c *fasthttp.RequestCtx, header string) ([]string, error) {
	value := c.Request.Header.Peek(header)
	if len(value) > wire.MaxCredentialsHeader || !utf8.Valid(value) {
		return nil, badRequest("", "%s may have %d bytes of text; send * instead", header, wire.MaxCredentialsHeader)
	}
	return strings.Fields(string(value)), nil
}

func badRequest(field, format string, args ...any) error {
	return httpapi.NewProblem(fasthttp.StatusBadRequest, "invalid_request", field, format, args...)
}

// parsePosition parses an event log position: a canonical decimal number below 2^63.
func parsePosition(field, text string) (uint64, error) {
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil || text != strconv.FormatUint(n, 10) {
		return 0, badRequest(field, "a whole number from 0 to 2^63-1 is needed, in digits alone; give 0 the first time")
	}
	return n, nil
}

// parseConfirmed returns the number of the last event that a poll confirms.
func parseConfirmed(text string, since uint64) (uint64, error) {
	if text == "" {
		return since, nil
	}
	confirmed, err := parsePosition(wire.ParamConfirmed, text)
	if err != nil {
		return confirmed, err
	}
	if confirmed > since {
		return 0, badRequest(wire.ParamConfirmed, `a poll cannot confirm more than it has received; give at most the value of "since"`)
	}
	return confirmed, nil
}

// parseWait parses a poll's wait parameter, in seconds or as a Go duration, and clamps it to 0..maxWait.
func parseWait(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	if digits := strings.TrimPrefix(text, "-"); digits != "" && strings.Trim(digits, "0123456789") == "" {
		text += "s"
		if len(digits) > 9 { // avoid overflow
			text = text[:len(text)-len(digits)-1] + "999999999s"
		}
	}
	d, err := time.ParseDuration(text)
	if err != nil || len(text) > 64 {
		return 0, badRequest("wait", "a duration is needed, in seconds or such as 30s")
	}
	return min(max(d, 0), maxWait), nil
}

// parseKinds validates a comma-separated list of event kinds and returns it in canonical order.
func parseKinds(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	const known = revocationKinds + "," + keysKind + "," + allRegistryKinds
	var kinds []string
	names := strings.Split(text, ",")
	for _, k := range strings.Split(known, ",") {
		for i, a := range names {
			if a == k {
				kinds = append(kinds, k)
				names[i] = ""
			}
		}
	}
	for _, a := range names {
		if a != "" {
			return "", badRequest("kinds", "a list of %s, separated by commas", strings.ReplaceAll(known, ",", ", "))
		}
	}
	if len(kinds) == 0 {
		return "", badRequest("kinds", "name at least one kind, or leave it out")
	}
	return strings.Join(kinds, ","), nil
}

// wantsRegistry reports whether a gateway asks for both key manager events and API events. list holds
// comma-separated event kinds. Unknown kinds, which newer gateways may send, are ignored.
func wantsRegistry(list string) bool {
	return strings.Contains(","+list+",", ","+wire.KindManager+",") && strings.Contains(","+list+",", ","+wire.KindAPI+",")
}

func isValidInstanceName(s string) bool {
	for _, c := range []byte(s) {
		if !httpapi.IsNameByte(c) {
			return false
		}
	}
	return len(s) <= 64
}

// prefersProto reports whether the Accept header (RFC 9110 §12.5.1) ranks protobuf above JSON. On a tie, the
// type listed first wins. Wildcards and a missing header select JSON.
func prefersProto(accept string) bool {
	proto, plain := -1, -1
	first := false // the compact form is named before JSON
	for part := range strings.SplitSeq(accept, ",") {
		name, params, _ := strings.Cut(part, ";")
		switch strings.ToLower(strings.Trim(name, " \t")) {
		case wire.TypeProto:
			proto, first = httpapi.ParseWeight(params), plain < 0
		case wire.TypeJSON:
			plain = httpapi.ParseWeight(params)
		}
	}
	winsTie := proto == plain && first
	return proto > 0 && (proto > plain || winsTie)
}

// parseFailMode reads how a gateway acts when its data is more than `bound` milliseconds old. mode is
// "closed" (reject all tokens) or "open" (keep using the old data). The default is "open".
func (q *pollRequest) parseFailMode(mode, bound string) error {
	q.failOpen = true
	q.bound = defaultBound
	if mode == "" && bound == "" {
		return nil
	}

	ms, err := strconv.ParseUint(bound, 10, 32)
	if err != nil || ms == 0 || mode != "closed" && mode != "open" {
		return badRequest("", "%s must be closed or open, and %s a number of milliseconds", wire.HeaderFailMode, wire.HeaderBound)
	}

	q.declared = true
	q.failOpen = mode == "open"
	q.bound = time.Duration(ms) * time.Millisecond
	return nil
}

// enforcedKinds returns the kinds of revocation that a gateway both asks for and declares to understand.
// Either list may be empty; see wire.HeaderKinds.
func enforcedKinds(requestedKinds, declared string) string {
	declared = cmp.Or(strings.ReplaceAll(declared, " ", ""), requestedKinds, revocationKinds)
	if requestedKinds == "" && declared == revocationKinds {
		return declared
	}
	var kinds []string
	for kind := range strings.SplitSeq(revocationKinds, ",") {
		if wire.HasKind(declared, kind) && wire.HasKind(cmp.Or(requestedKinds, revocationKinds), kind) {
			kinds = append(kinds, kind)
		}
	}
	return strings.Join(kinds, ",")
}

// isFromGateway reports whether the poll comes from a process that receipts must account for. Anything else is
// someone who looks at the log.
func (q *pollRequest) isFromGateway() bool {
	followsAll := q.wait > 0 && q.enforced == revocationKinds
	return q.instance != "" || q.declared || followsAll
}
