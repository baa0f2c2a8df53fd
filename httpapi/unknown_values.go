package httpapi

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/refusals"
)

// An error may quote the request, and people paste secrets into any field. Nothing tells a secret from other text, so a stored cause
// goes by where its parts come from (ADR 41). The words of an error's format are ours, and always stay. What was inserted there
// is hidden if it is a value of the request that the server does not know.

const hidden = refusals.Hidden

const punctuation = `"'()[],;:.`

const (
	// minFragment is the length from which a part of a value is no coincidence.
	minFragment = 12
	// maxNesting is enough for a JWT within a form within a query.
	maxNesting = 3
	// maxInserted is more bytes than a record keeps.
	maxInserted = 1000
)

// sentValues holds the skeletons of a request's values.
type sentValues struct {
	whole map[string]valueKind
	// documents are the values that the server parses, so an error may quote any part of them.
	documents []string
	isKnown   func(value string) bool
}

type valueKind int

const (
	oneWord valueKind = iota + 1
	severalWords
)

// quoted matches a value that an error has put in quotes.
var quoted = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|'[^' ]+'`)

// hideInserted filters one insertion of an oauth.Text. That is a value, a list of values, or the message of another error.
func (s *sentValues) hideInserted(text string) string {
	text = text[:min(len(text), maxInserted)]
	if s.has(text) {
		return s.hide(text)
	}

	if items := strings.Split(text, ", "); !slices.ContainsFunc(items, func(item string) bool { return strings.Contains(item, " ") }) {
		for i, item := range items {
			items[i] = s.hideValue(item)
		}
		text = strings.Join(items, ", ")
	}
	return s.hideInMessage(text)
}

// hideInMessage filters a message that does not mark its insertions, such as a library's. It looks for whole values and for quotations,
// so the prose of a request cannot take a word out of it.
func (s *sentValues) hideInMessage(text string) string {
	words := strings.Split(quoted.ReplaceAllStringFunc(text[:min(len(text), maxInserted)], s.hideValue), " ")
	skeletons := make([]string, len(words))
	for i, word := range words {
		skeletons[i] = skeleton(word)
	}

	var kept []string
	for start := 0; start < len(words); {
		end := start + s.countWordsOfValue(skeletons[start:])
		if end == start {
			kept = append(kept, words[start])
			start++
			continue
		}
		kept = append(kept, s.hide(strings.Join(words[start:end], " ")))
		start = end
	}
	return strings.Join(kept, " ")
}

// countWordsOfValue returns how many words at the start of a message are a value of the request, or 0.
func (s *sentValues) countWordsOfValue(skeletons []string) (count int) {
	first := skeletons[0]
	if first == "" {
		return 0
	}
	if s.whole[first] != 0 || s.overlaps(first) {
		count = 1
	}

	phrase := first
	for i, next := range skeletons[1:] {
		if phrase += next; s.whole[phrase] == severalWords && next != "" {
			count = i + 2
		}
	}
	return count
}

func (s *sentValues) hideValue(text string) string {
	if s.has(text) {
		return s.hide(text)
	}
	return text
}

// hide replaces a value of the request, but for the punctuation around it, unless the server knows it.
func (s *sentValues) hide(text string) string {
	value := strings.Trim(text, punctuation)
	if s.isKnown(value) {
		return text
	}
	return strings.Replace(text, value, hidden, 1)
}

// has reports whether text as a whole comes from the request.
func (s *sentValues) has(text string) bool {
	own := skeleton(text)
	if own == "" {
		return false
	}
	if s.whole[own] != 0 || slices.ContainsFunc(s.documents, func(document string) bool { return strings.Contains(document, own) }) {
		return true
	}
	if len(own) < minFragment {
		return false
	}

	for value := range s.whole {
		if strings.Contains(value, own) { // it was cut off
			return true
		}
	}
	return false
}

// overlaps reports whether a long word is a part of a value without spaces, or has one in it.
func (s *sentValues) overlaps(word string) bool {
	if len(word) < minFragment {
		return false
	}
	for value, kind := range s.whole {
		if kind != oneWord || len(value) < minFragment {
			continue
		}
		if strings.Contains(value, word) || strings.Contains(word, value) {
			return true
		}
	}
	return false
}

// skeleton returns the letters and digits of a text, which survive the ways in which errors escape it.
func skeleton(text string) string {
	return strings.Map(func(r rune) rune {
		if 'a' <= r|0x20 && r|0x20 <= 'z' || '0' <= r && r <= '9' {
			return r | 0x20
		}
		return -1
	}, text)
}

// collectSent returns the values of a request's path, query, body and credentials.
func collectSent(c *fasthttp.RequestCtx, r *request, isKnown func(value string) bool) *sentValues {
	s := &sentValues{whole: map[string]valueKind{}, isKnown: isKnown}
	s.add(string(r.match.tenant), 0)
	for _, raw := range r.match.values {
		value, _ := decodeSegment(raw) // a malformed one has reached no handler
		s.add(value, 0)
	}
	s.addForm(string(r.query), maxNesting)
	for _, name := range [...]string{fasthttp.HeaderAuthorization, "DPoP"} {
		header := c.Request.Header.Peek(name)
		s.add(string(header[bytes.IndexByte(header, ' ')+1:]), maxNesting)
	}
	if !c.Request.IsBodyStream() && !s.addJSON(c.PostBody(), maxNesting) { // a rejected body must stay unread
		s.addForm(string(c.PostBody()), maxNesting)
	}
	return s
}

// add adds a value, and down to the given depth those of the JSON or JWT that it is.
func (s *sentValues) add(value string, depth int) {
	own := skeleton(value)
	if strings.ContainsAny(strings.TrimSpace(value), " \n") {
		s.whole[own] = severalWords
	} else if s.whole[own] == 0 {
		s.whole[own] = oneWord
	}

	if depth == 0 || s.addJSON([]byte(value), depth-1) || strings.Count(value, ".") < 2 {
		return
	}
	for _, part := range strings.SplitN(value, ".", 3)[:2] {
		if text, err := base64.RawURLEncoding.DecodeString(part); err == nil {
			s.addJSON(text, depth-1)
		}
	}
}

// isPlainWord reports whether a word has the form of the names of fields.
func isPlainWord(word string) bool { return strings.Trim(word, "abcdefghijklmnopqrstuvwxyz_") == "" }

// addField adds a parameter or member. No error quotes one that is meant for a secret, and a word that is hidden
// by coincidence would give that away.
func (s *sentValues) addField(name string, value any, depth int) {
	if !isPlainWord(name) {
		s.add(name, 0)
	}
	switch text, _ := value.(string); {
	case strings.HasSuffix(name, "password"), strings.HasSuffix(name, "secret"):
	case name == "alg" && text != "" && len(text) < refusals.MinSecret: // the cause names an algorithm that is not supported
	case slices.Contains([]string{"document", "text", "metadata"}, name) && text != "":
		s.documents = append(s.documents, skeleton(text))
	case name == "scope" && text != "": // errors name single items
		for item := range strings.FieldsSeq(text) {
			s.add(item, 0)
		}
	default:
		s.addValue(value, depth)
	}
}

func (s *sentValues) addForm(form string, depth int) {
	for pair := range strings.SplitSeq(form, "&") {
		name, value, _ := strings.Cut(pair, "=")
		name, _ = url.QueryUnescape(name) // a malformed form is refused without a quotation
		value, _ = url.QueryUnescape(value)
		s.addField(name, value, depth)
	}
}

// addJSON reports whether text is a JSON object or array, and adds its strings.
func (s *sentValues) addJSON(text []byte, depth int) bool {
	var document any
	if text = bytes.TrimSpace(text); len(text) == 0 || !slices.Contains([]byte("{["), text[0]) || json.Unmarshal(text, &document) != nil {
		return false
	}
	s.addValue(document, depth)
	return true
}

func (s *sentValues) addValue(member any, depth int) {
	switch member := member.(type) {
	case string:
		s.add(member, depth)
	case []any:
		for _, item := range member {
			s.addValue(item, depth)
		}
	case map[string]any:
		for name, item := range member {
			s.addField(name, item, depth)
		}
	}
}
