package cli

import (
	"encoding/csv"
	"encoding/json"
	"maps"
	"reflect"
	"strings"

	"github.com/spf13/pflag"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/lazyregexp"
)

const setHelp = "any other field, as FIELD=VALUE; the value is a word, a list with commas, or JSON"

// setFields parses FIELD=VALUE pairs into m. schema is a struct with the fields of the request, or nil. Error messages
// show example as a valid pair.
func setFields(m map[string]any, pairs []string, schema any, example string) error {
	given := map[string]any{}
	for _, pair := range pairs {
		name, text, ok := strings.Cut(pair, "=")
		if !ok || name == "" {
			return usage.Errorf("%q is not FIELD=VALUE; write %s", pair, example)
		}
		value := parseValue(name, text, typeOfField(schema, name))
		if earlier, isRepeated := given[name]; isRepeated {
			if value, ok = joinValues(earlier, value); !ok {
				return usage.Errorf("%s is given twice with different values; keep one", name)
			}
		}
		given[name] = value
	}
	maps.Copy(m, given)
	return nil
}

// parseValue reads text as JSON, or else as a word or a list of words, as the type of its field suggests.
func parseValue(name, text string, field reflect.Type) any {
	kind := reflect.Invalid
	if field != nil {
		kind = field.Kind()
	}

	validJSON := json.Valid([]byte(text))
	word := !validJSON || text != "null" && !strings.ContainsAny(text, `"[{`)
	plain := text != "" && !strings.ContainsAny(text, `"[{`) // an empty or broken list is for the server to refuse
	takesWords := kind == reflect.Slice && field.Elem().Kind() == reflect.String
	list := takesWords || kind == reflect.Interface && strings.Contains(text, ",")
	switch {
	case word && plain && list:
		return splitList(text, strings.HasSuffix(name, "_uris"))
	case word && kind == reflect.String, !validJSON:
		return text
	}
	return json.RawMessage(text)
}

// typeOfField returns the type of the field of a struct that has this JSON name, or nil.
func typeOfField(schema any, name string) reflect.Type {
	if schema == nil {
		return nil
	}
	for _, f := range reflect.VisibleFields(reflect.TypeOf(schema)) {
		if tag, _, _ := strings.Cut(f.Tag.Get("json"), ","); tag != name {
			continue
		}
		if f.Type.Kind() == reflect.Pointer {
			return f.Type.Elem()
		}
		return f.Type
	}
	return nil
}

var uriScheme = lazyregexp.New(`^[a-zA-Z][a-zA-Z0-9+.-]*:/`)

// splitList splits text at the commas that are not part of a URL's query. If every entry must be a URL, it splits only
// where the next one begins.
func splitList(text string, hasOnlyURLs bool) (entries []string) {
	for part := range strings.SplitSeq(text, ",") {
		last := len(entries) - 1
		followsURL := last >= 0 && uriScheme.MatchString(entries[last])
		continuesURL := hasOnlyURLs && !uriScheme.MatchString(part)
		if followsURL && (continuesURL || strings.Contains(entries[last], "?")) {
			entries[last] += "," + part
		} else {
			entries = append(entries, part)
		}
	}
	return entries
}

// urlList is a flag for a list that keeps the commas within its URLs.
type urlList struct {
	pflag.Value
	pflag.SliceValue
	hasOnlyURLs bool
}

func (l urlList) Set(text string) error {
	if !strings.Contains(text, ":/") {
		return l.Value.Set(text)
	}
	var quoted strings.Builder
	if err := csv.NewWriter(&quoted).WriteAll([][]string{splitList(text, l.hasOnlyURLs)}); err != nil {
		return err
	}
	return l.Value.Set(quoted.String())
}

func keepURLsWhole(f *pflag.Flag) {
	if list, isList := f.Value.(pflag.SliceValue); isList && f.Value.Type() == "stringSlice" {
		f.Value = urlList{f.Value, list, baseFlagName(f) == "redirect-uri"}
		if f.DefValue == "[]" { // the help no longer sees that this is an empty list
			f.DefValue = ""
		}
	}
}

// joinValues adds up two JSON lists or objects. Other values must be equal.
func joinValues(a, b any) (joined any, ok bool) {
	if reflect.DeepEqual(a, b) {
		return a, true
	}
	var lists [2][]any
	if convertJSON([]any{a, b}, &lists) == nil && lists[0] != nil && lists[1] != nil {
		return append(lists[0], lists[1]...), true
	}
	var objects [2]map[string]any
	if convertJSON([]any{a, b}, &objects) != nil || objects[0] == nil || objects[1] == nil {
		return nil, false
	}
	for name, value := range objects[1] {
		if earlier, isRepeated := objects[0][name]; isRepeated {
			if value, ok = joinValues(earlier, value); !ok {
				return nil, false
			}
		}
		objects[0][name] = value
	}
	return objects[0], true
}
