// Package modelusage finds out how many tokens a call to a model has cost, while its answer passes through a proxy. It reads the formats
// of OpenAI (chat, completions, responses, embeddings) and of Anthropic (messages), streamed or not. It keeps only numbers, and the
// name of the model.
package modelusage

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"strconv"
	"strings"
)

// Request holds what a Meter must know of a call. The zero value stands for a call to Other.
type Request struct {
	// Problem says why the cost of the call cannot be known, and what the caller should send instead. It is empty for most calls, and
	// never quotes the request.
	Problem string
	// Model is the model that the call names, or "".
	Model string
	// Helpers are the further models that it names, such as fallbacks and those of its tools.
	Helpers []string
	// ModelProblem is like Problem, for a call of which servers could differ on the model.
	ModelProblem string
	// OnlyAddsOptions means that the changed body differs from the caller's only in having stream_options.
	OnlyAddsOptions bool

	endpoint  Endpoint
	input     int64 // estimated tokens
	maxOutput int64 // tokens; 0 if the request names no limit
	addsUsage bool  // the stream has a chunk that the caller has not asked for
}

// EstimatedInput returns about how many tokens the call's prompt has.
func (r *Request) EstimatedInput() int64 { return r.input }

const notAnObject = "the body is not a JSON object; send one in UTF-8, without Content-Encoding"

// member is a member of a request's object. Its slices are parts of the body.
type member struct {
	name    string // in lower case, because some servers ignore it
	isExact bool   // it was written so
	value   []byte
	text    []byte // the name and the value
}

// ReadRequest reads the body of a call to an endpoint that IsRead. For a stream of completions, changed is a body that asks for the
// usage, and must be sent instead. Otherwise it is nil. The Request does not refer to the body.
func ReadRequest(endpoint Endpoint, body []byte) (r Request, changed []byte) {
	r = Request{endpoint: endpoint, input: estimateInput(body)}
	members, ok := splitObject(body)
	if !ok {
		r.Problem = notAnObject
		r.ModelProblem = notAnObject
		return r, nil
	}

	r.readModel(members)
	if r.Model == "" && r.ModelProblem == "" { // the server would choose one
		r.ModelProblem = noModel
	}

	streaming := false
	for _, m := range members { // also repeated ones, since servers differ in which they take
		switch m.name {
		case "stream": // some servers take 1 or "yes" for true
			streaming = streaming || string(m.value) != "false" && string(m.value) != "null"
		case "max_tokens", "max_completion_tokens", "max_output_tokens":
			limit, _ := strconv.ParseInt(string(m.value), 10, 32) // anything else is no limit
			r.maxOutput = max(r.maxOutput, limit)
		case "n", "n_cmpl", "best_of": // llama.cpp states the usage of the first answer only
			if n, err := strconv.ParseFloat(string(m.value), 64); (err != nil || n > 1) && string(m.value) != "null" {
				r.Problem = "the call asks for several answers; leave out n and best_of, and make one call for each"
			}
		case "prompt":
			if hasSeveralPrompts(m.value) {
				r.Problem = "the call has several prompts; make one call for each"
			}
		case "fallbacks", "tools":
			r.readHelpers(m)
		case "background":
			if value := string(m.value); value != "false" && value != "null" {
				r.Problem = "the call would run in the background; leave that out, and stream the answer"
			}
		}
	}

	if streaming && endpoint == Completions {
		changed = r.askForUsage(members)
	}
	return r, changed
}

// splitObject returns the members of a JSON object.
func splitObject(body []byte) (members []member, ok bool) {
	d := jsontext.NewDecoder(bytes.NewBuffer(body), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if first, err := d.ReadToken(); err != nil || first.Kind() != '{' {
		return nil, false
	}
	for d.PeekKind() == '"' {
		quoted, err := d.ReadValue()
		if err != nil || len(members) == maxMembers {
			return nil, false
		}
		start := int(d.InputOffset()) - len(quoted)
		name, _ := jsontext.AppendUnquote(nil, quoted) // it replaces what is not UTF-8
		value, err := d.ReadValue()
		if err != nil {
			return nil, false
		}
		end := int(d.InputOffset())
		folded := foldName(string(name))
		members = append(members, member{name: folded, isExact: folded == string(name), value: body[end-len(value) : end], text: body[start:end]})
	}
	if _, err := d.ReadToken(); err != nil {
		return nil, false
	}
	_, err := d.ReadToken()
	return members, errors.Is(err, io.EOF)
}

// foldName returns a name in lower case. Upper case comes first for letters such as the long s, which Go's decoder takes for an s.
func foldName(name string) string { return strings.ToLower(strings.ToUpper(name)) }

// maxMembers limits the memory for one object. Real requests have a few dozen.
const maxMembers = 1000

// hasSeveralPrompts reports whether a value is a list of several items, and not just the token numbers of one prompt.
func hasSeveralPrompts(value []byte) bool {
	d := jsontext.NewDecoder(bytes.NewBuffer(value), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if first, err := d.ReadToken(); err != nil || first.Kind() != '[' {
		return false
	}

	hasPrompt := false
	for items := 1; d.PeekKind() != ']'; items++ {
		hasPrompt = hasPrompt || d.PeekKind() != '0'
		if d.SkipValue() != nil || hasPrompt && items > 1 {
			return true
		}
	}
	return false
}

// askForUsage returns the object with stream_options written anew, so that no server can read it otherwise than the proxy does.
func (r *Request) askForUsage(members []member) []byte {
	var options []member
	out := []byte{'{'}
	r.OnlyAddsOptions = true
	for _, m := range members {
		if m.name != "stream_options" {
			out = append(append(out, m.text...), ',')
			continue
		}
		r.OnlyAddsOptions = false
		if m.isExact {
			options, _ = splitObject(m.value) // anything else holds no options
		}
	}

	out = append(out, `"stream_options":{`...)
	r.addsUsage = true
	for _, option := range options {
		if option.name != "include_usage" {
			out = append(append(out, option.text...), ',')
		} else if option.isExact {
			r.addsUsage = string(option.value) != "true"
		}
	}
	return append(out, `"include_usage":true}}`...)
}
