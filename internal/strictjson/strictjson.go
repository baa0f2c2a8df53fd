// Package strictjson checks a JSON body or parameter before it is decoded, so that all its readers see the same value (RFC 7493).
package strictjson

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"strings"
	"sync"
	"unicode/utf8"
)

// Fault says where a document is wrong, such as at rules[1].claim, and why. It quotes no value.
type Fault struct{ Path, Reason string }

// A Judge adds the caller's own rules. It sees each token just after d has read it, and returns a reason to refuse it, or "".
type Judge func(d *jsontext.Decoder, token jsontext.Token) string

const (
	// MaxName is the length in bytes of the longest name that a Path repeats.
	MaxName = 128
	// Repeated is the Reason for a name that an object has twice.
	Repeated  = "the field appears twice"
	malformed = "the body is not well-formed JSON"
)

var decoders = sync.Pool{New: func() any { return new(jsontext.Decoder) }}

// FindFault returns nil if text is one JSON value in UTF-8 that is nested at most depth levels, has no name twice in an
// object, and satisfies judge.
func FindFault(text []byte, depth int, judge Judge, options ...jsontext.Options) *Fault {
	if !utf8.Valid(text) {
		return &Fault{Reason: "the body is not valid UTF-8"}
	}
	if bytes.HasPrefix(text, []byte("\uFEFF")) {
		return &Fault{Reason: "the body starts with a byte order mark; leave it out"}
	}

	d, _ := decoders.Get().(*jsontext.Decoder)
	defer decoders.Put(d)
	d.Reset(bytes.NewBuffer(text), options...)
	for isFirst := true; isFirst || d.StackDepth() > 0; isFirst = false {
		token, err := d.ReadToken()
		if err != nil {
			return explain(d, err)
		}
		if d.StackDepth() > depth {
			return faultAt(d, d.StackPointer(), "the body is nested too deeply")
		}
		if rest := d.UnreadBuffer(); token.Kind() == '0' && len(rest) > 0 && '0' <= rest[0] && rest[0] <= '9' {
			return faultAt(d, d.StackPointer(), malformed) // a leading zero, which the library would blame on the next field
		}
		if reason := judge(d, token); reason != "" {
			return faultAt(d, d.StackPointer(), reason)
		}
	}

	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return &Fault{Reason: "something follows the JSON document"}
	}
	return nil
}

// explain rewords an error of d, which quotes the text.
func explain(d *jsontext.Decoder, err error) *Fault {
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	if !ok {
		return &Fault{Reason: malformed}
	}
	reason := malformed
	switch cause := syntax.Err.Error(); {
	case errors.Is(err, jsontext.ErrDuplicateName):
		reason = Repeated
	case strings.Contains(cause, "surrogate pair"): // jsontext exports no values for these two
		reason = "a string holds half of a surrogate pair"
	case strings.Contains(cause, "control character"):
		reason = "a control character in a string must be escaped"
	}
	return faultAt(d, syntax.JSONPointer, reason)
}

// faultAt returns a fault at a place that d is reading.
func faultAt(d *jsontext.Decoder, at jsontext.Pointer, reason string) *Fault {
	path, depth := "", 0
	for step := range at.Tokens() {
		if len(step) > MaxName || strings.ContainsRune(step, 0) {
			break
		}
		depth = min(depth+1, d.StackDepth())
		if container, _ := d.StackIndex(depth); container == '[' {
			path += "[" + step + "]"
		} else {
			path += "." + step
		}
	}
	return &Fault{strings.TrimPrefix(path, "."), reason}
}
