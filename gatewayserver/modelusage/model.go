package modelusage

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"slices"

	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/plans"
)

const (
	noModel        = "the body names no model; add the member model"
	unclearModel   = "the body does not clearly name one model; give model once, in lower case, and as a name"
	unclearHelpers = "the body does not clearly name the model of a fallback or a tool; list each, and give its model once"
)

// encodedName matches the parameter name in the form of RFC 2231, which only some parsers of forms read.
var encodedName = lazyregexp.New(`(?i);\s*name\*`)

// ReadOther reads the body of a call to any other endpoint than those of ReadRequest for its model. It may name none, since
// the path may choose, or no model may be involved.
func ReadOther(contentType string, body []byte) (r Request) {
	if members, ok := splitObject(body); ok {
		r.readModel(members)
		return r
	}

	if len(body) > 0 && !r.readForm(contentType, body) {
		r.ModelProblem = "the body is neither a JSON object nor a multipart form; send one of these, without Content-Encoding"
	}
	return r
}

func (r *Request) readModel(members []member) {
	for _, m := range members {
		if m.name != "model" {
			continue
		}

		var name string
		if len(m.value) <= 6*plans.MaxModelName+len(`""`) { // an escape has six bytes
			_ = json.Unmarshal(m.value, &name) // anything but a string is no name
		}
		r.noteModel(name, m.isExact)
	}
}

// readHelpers takes the models from a list of fallbacks or tools, such as Anthropic's advisor or OpenAI's image generation.
func (r *Request) readHelpers(list member) {
	mustName := list.name == "fallbacks"
	d := jsontext.NewDecoder(bytes.NewBuffer(list.value), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if first, _ := d.ReadToken(); first.Kind() != '[' {
		if mustName && first.Kind() != 'n' {
			r.ModelProblem = unclearHelpers
		}
		return
	}

	for d.PeekKind() != ']' {
		item, err := d.ReadValue()
		if err != nil { // splitObject has checked the syntax
			return
		}

		var helper Request
		members, ok := splitObject(item)
		helper.readModel(slices.DeleteFunc(members, func(m member) bool { return string(m.value) == "null" }))
		if !ok && item.Kind() == '"' && mustName { // LiteLLM lists names
			helper.readModel([]member{{name: "model", isExact: true, value: item}})
		}

		isUnread := !ok && item.Kind() == '{' || len(r.Helpers) == maxMembers
		if isUnread || helper.ModelProblem != "" || mustName && helper.Model == "" {
			r.ModelProblem = unclearHelpers
			return
		}
		if helper.Model != "" {
			r.Helpers = append(r.Helpers, helper.Model)
		}
	}
}

// noteModel takes one mention of a model. Servers differ in which of several counts, and in whether Model is model.
func (r *Request) noteModel(name string, isExact bool) {
	if r.Model != "" || name == "" || !isExact {
		r.ModelProblem = unclearModel
	}

	r.Model = name
	if r.ModelProblem != "" {
		r.Model = ""
	}
}

// readForm looks for the model in a multipart form, such as that of a transcription. It reports whether the body is one.
func (r *Request) readForm(contentType string, body []byte) bool {
	mediaType, parameters, err := mime.ParseMediaType(contentType)
	if err != nil || mediaType != "multipart/form-data" {
		return false
	}
	if !bytes.HasPrefix(body, []byte("--")) { // a server that ignores the type could find JSON before the first part
		return false
	}

	form := multipart.NewReader(bytes.NewReader(body), parameters["boundary"])
	for parts := range maxMembers {
		part, err := form.NextRawPart()
		if errors.Is(err, io.EOF) { // at any further boundary, a lenient parser could find another part
			return bytes.Count(body, []byte("--"+parameters["boundary"])) == parts+1
		}
		if err != nil {
			return false
		}

		name := part.FormName()
		dispositions := part.Header.Values("Content-Disposition")
		if name == "" || len(dispositions) > 1 || encodedName.MatchString(dispositions[0]) {
			return false // another parser may find another name
		}
		if foldName(name) != "model" {
			continue
		}

		value, err := io.ReadAll(io.LimitReader(part, plans.MaxModelName+1))
		if err != nil {
			return false
		}
		r.noteModel(string(value), name == "model")
	}
	return false
}
