package gatewayserver

import (
	"encoding/json"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// dateForm matches the versions of MCP, which a server lists when it refuses one.
var dateForm = lazyregexp.New(`^\d{4}-\d\d-\d\d$`)

// describeRPCError returns a JSON-RPC error with the members in detail. A client finds its call by id, and data tells it what to do.
func (f answerFilter) describeRPCError(id, data any, detail map[string]any, status int) []byte {
	filter := rpcFilter{f, f.listCallersTexts(), isOrdinaryError(status)}
	if kept := filter.keep(data); kept != nil {
		detail["data"] = kept
	}

	body, _ := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": filter.keep(id), "error": detail}) // all of it was JSON
	return body
}

// listCallersTexts returns the strings in the request's JSON, if the proxy holds its body.
func (f answerFilter) listCallersTexts() map[string]bool {
	if f.request.GetBody == nil {
		return nil
	}
	body, _ := f.request.GetBody() // from setBody

	texts := map[string]bool{}
	decoder := json.NewDecoder(body)
	decoder.UseNumber()
	for token, err := decoder.Token(); err == nil; token, err = decoder.Token() {
		if text, ok := token.(string); ok {
			texts[text] = true
		}
	}
	return texts
}

// rpcFilter treats the texts in a JSON value like the message of an error, unless they are the caller's own.
type rpcFilter struct {
	answerFilter
	callersTexts map[string]bool
	isOrdinary   bool // see isOrdinaryError
}

// keep returns what may pass of a value, or nil if the key may still be in that.
func (f rpcFilter) keep(value any) any {
	masked := f.mask(value)
	if text, _ := json.Marshal(masked); f.holdsKey(string(text)) {
		return nil
	}
	return masked
}

func (f rpcFilter) mask(value any) any {
	switch value := value.(type) {
	case string:
		return f.maskText(value)
	case []any:
		masked := make([]any, len(value))
		for i, item := range value {
			masked[i] = f.mask(item)
		}
		return masked
	case map[string]any:
		masked := map[string]any{}
		for name, member := range value {
			if f.maskText(name) == name || nameForm.MatchString(name) && !f.isBasic {
				masked[name] = f.mask(member)
			}
		}
		return masked
	}
	return value
}

// nameForm matches the names of members, such as requiredCapabilities.
var nameForm = lazyregexp.New(`^[a-z]{1,16}([A-Z][a-z]{1,15}){1,4}$`)

func (f rpcFilter) maskText(text string) string {
	isHarmless := text == "" || f.callersTexts[text] || f.isSafeName(text) || dateForm.MatchString(text) || requestIDForm.MatchString(text)
	if isHarmless && !f.holdsKey(text) {
		return text
	}
	if masked := f.maskMessage(text); masked != "" && f.isOrdinary {
		return masked
	}
	return "[hidden]"
}
