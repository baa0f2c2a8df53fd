package access

import (
	"slices"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/httpapi"
)

// ErrChanged is the 412 error returned when If-Match does not match the current version.
var ErrChanged = httpapi.NewProblem(fasthttp.StatusPreconditionFailed, "precondition_failed", "If-Match", "the record has changed since it was read; read it again and repeat the change")

// EntityTag returns the ETag for a record. generation is the record's version number.
func EntityTag(generation uint64) string { return `"` + strconv.FormatUint(generation, 10) + `"` }

// Precondition is the result of checking an If-Match header.
type Precondition struct {
	Expect uint64 // the generation that the command must expect
	Named  bool   // the header named this generation
}

// NamedGeneration returns the record version that the If-Match header requires, or 0 for any version.
func (p Precondition) NamedGeneration() uint64 {
	if !p.Named {
		return 0
	}
	return p.Expect
}

// IfMatch compares the If-Match header with generation, the record's current version (RFC 9110 §13.1.1). It
// returns the version that the write must expect, or ErrChanged on a mismatch. Set retry if the request has
// an Idempotency-Key, because an earlier attempt may already have changed the version. IfMatch then returns an
// older version from the header, so that the write gets the stored result or fails. It never returns a later one, which
// would let a write that is built on this version replace one that nobody has seen yet.
func IfMatch(c *fasthttp.RequestCtx, generation uint64, retry bool) (Precondition, error) {
	header := string(c.Request.Header.Peek(fasthttp.HeaderIfMatch))
	if header == "" || header == "*" { // any version matches
		return Precondition{Expect: generation}, nil
	}

	tags, ok := parseTags(header)
	if !ok {
		return Precondition{}, InvalidField("If-Match", "send the ETag exactly as received, including its quotes")
	}
	if slices.Contains(tags, EntityTag(generation)) {
		return Precondition{Expect: generation, Named: true}, nil
	}

	if retry {
		for _, t := range tags {
			if n, err := strconv.ParseUint(strings.Trim(t, `"`), 10, 64); err == nil && n != 0 && n < generation {
				return Precondition{Expect: n, Named: true}, nil
			}
		}
	}
	return Precondition{}, ErrChanged
}

// parseTags parses a list of entity tags (RFC 9110 §8.8.3). A weak tag keeps its W/ prefix and so never
// matches.
func parseTags(header string) (tags []string, ok bool) {
	for _, t := range strings.Split(header, ",") {
		t = strings.Trim(t, " \t")
		opaque := strings.TrimPrefix(t, "W/")
		quoted := len(opaque) >= 2 && opaque[0] == '"' && opaque[len(opaque)-1] == '"'
		if !quoted || strings.Contains(opaque[1:len(opaque)-1], `"`) {
			return nil, false
		}
		tags = append(tags, t)
	}
	return tags, true
}

// MaxAttempts limits how often a change without If-Match is tried when others overtake it. It is high because the holder of a
// record can keep changing it in order to fend off her suspension.
const MaxAttempts = 100
