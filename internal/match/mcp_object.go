package match

import (
	"bytes"
	"encoding/json/jsontext"
	"slices"
	"strings"
	"unicode"
)

// mcpMembers lists the members that can select a rule, at any level of a JSON-RPC message.
var mcpMembers = [...]string{"method", "params", "id", "result", "error", "name", "uri", "ref", "notifications", "resourceSubscriptions"}

// mcpValue is a JSON value in a message. The zero value stands for a missing member.
type mcpValue struct {
	raw        jsontext.Value             // a part of the body
	members    *[len(mcpMembers)]mcpValue // nil unless it is an object that the scanner has entered
	ambiguous  bool                       // its name appears twice or in another spelling
	hasOddName bool                       // some parsers read the name of one of its members as another name
}

// mcpScanner checks the syntax of a body and finds its mcpMembers in one pass, without copying it.
type mcpScanner struct {
	*jsontext.Decoder
	body []byte
}

// newMCPScanner leaves the check for UTF-8 to the caller. The arguments of a tool are the server's business, so
// they may have repeated names and halves of surrogate pairs.
func newMCPScanner(body []byte) mcpScanner {
	return mcpScanner{jsontext.NewDecoder(bytes.NewBuffer(body), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)), body}
}

// scanMessage reads the next value, down to members such as params.ref.uri.
func (s mcpScanner) scanMessage() (mcpValue, error) { return s.scan(3) }

// scan reads the next value, and enters objects down to the given depth.
func (s mcpScanner) scan(depth int) (v mcpValue, err error) {
	if depth == 0 || s.PeekKind() != '{' {
		raw, err := s.ReadValue()
		end := int(s.InputOffset())
		return mcpValue{raw: s.body[end-len(raw) : end]}, err
	}
	if _, err := s.ReadToken(); err != nil {
		return v, err
	}
	start := s.InputOffset() - 1
	v.members = new([len(mcpMembers)]mcpValue)
	for s.PeekKind() != '}' {
		if err := s.scanMember(&v, depth-1); err != nil {
			return v, err
		}
	}
	_, err = s.ReadToken()
	v.raw = s.body[start:s.InputOffset()]
	return v, err
}

func (s mcpScanner) scanMember(object *mcpValue, depth int) error {
	token, err := s.ReadToken()
	if err != nil {
		return err
	}
	name := token.String()
	if strings.ContainsFunc(name, unicode.IsControl) || name == "__proto__" {
		object.hasOddName = true
	}
	bare := strings.Map(dropSeparator, name)
	if i := slices.IndexFunc(mcpMembers[:], func(known string) bool { return strings.EqualFold(known, bare) }); i >= 0 {
		member := &object.members[i]
		if name == mcpMembers[i] && member.raw == nil && !member.ambiguous {
			*member, err = s.scan(depth)
			return err
		}
		member.ambiguous = true
	}
	_, err = s.ReadValue() // quicker than SkipValue, which goes token by token
	return err
}

// dropSeparator removes the characters that some parsers ignore in the name of a member.
func dropSeparator(c rune) rune {
	if c == '_' || c == '-' {
		return -1
	}
	return c
}

// checkMembers refuses anything but an object. It also refuses an object in which one of the named mcpMembers
// appears twice or in another spelling, because parsers disagree on which one counts.
func (v mcpValue) checkMembers(names ...string) (problem string) {
	if v.members == nil {
		return "a JSON-RPC message and its params must be objects"
	}
	if v.hasOddName || slices.ContainsFunc(names, func(name string) bool { return v.member(name).ambiguous }) {
		return "a member of the message appears twice or in an unusual spelling; send each once, in lower case"
	}
	return ""
}

// member returns a member whose name checkMembers has accepted.
func (v mcpValue) member(name string) mcpValue { return v.members[slices.Index(mcpMembers[:], name)] }

// find follows a path through nested objects. The result is nil if a member is missing or null.
func (v mcpValue) find(path ...string) (raw jsontext.Value, problem string) {
	if v.raw == nil || v.raw.Kind() == 'n' {
		return nil, ""
	}
	if len(path) == 0 {
		return v.raw, ""
	}
	if problem := v.checkMembers(path[0]); problem != "" {
		return nil, problem
	}
	return v.member(path[0]).find(path[1:]...)
}

// unquote returns the text of a JSON string. It returns "" for other values, and for invalid Unicode.
func unquote(raw jsontext.Value) string {
	text, err := jsontext.AppendUnquote(nil, raw)
	if err != nil {
		return ""
	}
	return string(text)
}
