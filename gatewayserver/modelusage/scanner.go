package modelusage

import (
	"encoding/json"

	"github.com/keyraft/keyraft/internal/plans"
)

const (
	maxName  = 24       // bytes of a member's name that are compared
	maxUsage = 16 << 10 // bytes of a usage object
)

// document is what a scanner has found in one JSON text: a whole answer, or one event of a stream.
type document struct {
	usage     *usage       // nil if it has none
	isOpening bool         // the usage is that of Anthropic's first event, whose figures a later one may take back
	ofTools   plans.Tokens // all so far that it states beside its usage
	text      int64        // bytes that the model has written
	hasChoice bool         // it begins or ends an answer
	hasError  bool
}

// scanner reads JSON in pieces of any size, with constant memory, since an answer may hold a hundred megabytes of embeddings. It does not
// check the syntax. The zero value is ready.
type scanner struct {
	found document

	depth             int
	inString, escaped bool
	isValue           bool // a colon has come last
	current           word // the last string
	name, top         word // of the current member, and of the outermost one around it
	second            word // of the member around it that is next to the outermost
	usage             []byte
	usageName         word
	usageDepth        int // 0 outside the usage
}

// word is the beginning of a string.
type word struct {
	start [maxName]byte
	size  int64
}

func (w *word) bytes() []byte { return w.start[:min(w.size, maxName)] }

func (s *scanner) scan(data []byte) {
	for _, c := range data {
		if s.usageDepth > 0 && len(s.usage) < maxUsage {
			s.usage = append(s.usage, c)
		}
		switch {
		case s.inString:
			s.scanString(c)
		case c == '"':
			s.inString = true
			s.current.size = 0
		case c == ':':
			s.name = s.current
			s.isValue = true
			if s.depth == 1 {
				s.top = s.name
			}
			if s.depth == 2 {
				s.second = s.name
			}
		case c == ',':
			s.isValue = false
		case c == '{' || c == '[':
			s.open(c)
		case c == '}' || c == ']':
			s.close()
		}
	}
}

func (s *scanner) scanString(c byte) {
	switch {
	case s.escaped:
		s.escaped = false
	case c == '\\':
		s.escaped = true
		return
	case c == '"':
		if s.inString = false; s.isValue {
			s.noteString()
		}
		return
	}
	if s.current.size < maxName {
		s.current.start[s.current.size] = c
	}
	s.current.size++
}

// noteString counts the model's text. The Responses API repeats it in later events, but under other names than these.
func (s *scanner) noteString() {
	switch string(s.top.bytes()) {
	case "choices", "delta", "content", "output":
	default:
		return
	}
	switch string(s.name.bytes()) {
	case "content", "text", "delta", "refusal", "name", "arguments", "partial_json", "thinking", "reasoning", "reasoning_content":
		s.found.text += s.current.size
	case "role", "finish_reason":
		s.found.hasChoice = true
	}
}

// open looks for the usage only where the server writes it. Elsewhere, the caller or the model could have chosen that name.
func (s *scanner) open(c byte) {
	top := string(s.top.bytes())
	fromServer := s.depth == 1 || s.depth == 2 && (top == "message" || top == "response")
	inOutput := s.depth == 3 && top == "output" || s.depth == 4 && top == "response" && string(s.second.bytes()) == "output"
	s.depth++
	if c == '{' && s.isValue {
		switch name := string(s.name.bytes()); {
		case fromServer && (name == "usage" || name == "tool_usage"), (fromServer || inOutput) && name == "svg_usage":
			s.usage = append(s.usage[:0], c)
			s.usageName = s.name
			s.usageDepth = s.depth
		case fromServer && name == "error":
			s.found.hasError = true
		}
	}
	s.isValue = false
}

func (s *scanner) close() {
	if s.usageDepth > 0 && s.depth == s.usageDepth {
		s.usageDepth = 0
		s.readUsage()
	}
	s.depth = max(s.depth-1, 0)
}

// readUsage takes the object that has just ended. A figure that cannot be read stays unknown.
func (s *scanner) readUsage() {
	switch string(s.usageName.bytes()) {
	case "usage":
		s.found.usage = &usage{}
		s.found.isOpening = string(s.top.bytes()) == "message"
		_ = json.Unmarshal(s.usage, s.found.usage)
	case "tool_usage":
		var tools map[string]usage
		_ = json.Unmarshal(s.usage, &tools)
		for _, tool := range tools {
			s.found.ofTools = s.found.ofTools.Plus(tool.tokens())
		}
	default:
		var drawing usage
		_ = json.Unmarshal(s.usage, &drawing)
		s.found.ofTools = s.found.ofTools.Plus(drawing.tokens())
	}
}
