package apply

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Change is a difference between a file and the cluster in one member. It never holds a secret.
type Change struct {
	Member string `json:"member"`           // with the names of its parents, as in "branding.name"
	From   any    `json:"from,omitempty"`   // nil if the member is not set
	To     any    `json:"to,omitempty"`     // nil if the file clears the member
	Secret string `json:"secret,omitempty"` // for a secret: where its new value comes from

	top  string   // the member of spec that contains it
	path []string // the names in Member
}

// MarshalJSON encodes the change without the passwords of URLs that the cluster stores.
func (c Change) MarshalJSON() ([]byte, error) {
	type plain Change
	return []byte(formatValue(plain(c))), nil
}

// mapEntry is an empty value in an object whose member names the user chooses. It differs from a missing member:
// for example, false among the bound_claims of a trusted issuer is a condition.
type mapEntry struct{ value any }

// compare returns the members that the document names and that have another value in live. It skips secrets.
func (d *document) compare(live object) []Change {
	var changes []Change
	for _, name := range slices.Sorted(maps.Keys(d.spec)) {
		want := d.spec[name]
		if slices.Contains(d.kind.zeroCounts, name) && want != nil && live[name] == nil {
			changes = append(changes, Change{Member: name, To: want, top: name})
			continue
		}
		if name == "hops" && isSame(want, withoutImpliedAPIs(live[name], want)) {
			continue
		}
		changes = appendChanges(changes, []string{name}, want, live[name])
	}
	return changes
}

// withoutImpliedAPIs returns a client's stored hops without the APIs that the file leaves to the server.
func withoutImpliedAPIs(have, want any) any {
	stored, _ := have.([]any)
	wanted, _ := want.([]any)
	if len(stored) == 0 || len(stored) != len(wanted) {
		return have
	}

	hops := make([]any, len(stored))
	for i := range stored {
		hop, _ := stored[i].(object)
		named, _ := wanted[i].(object)
		hop = maps.Clone(hop)
		maps.DeleteFunc(hop, func(member string, _ any) bool { return strings.HasSuffix(member, "_api") && isEmpty(named[member]) })
		hops[i] = hop
	}
	return hops
}

// listMembers returns the changes that create the object, without its secrets.
func (d *document) listMembers() []Change {
	var changes []Change
	members, _ := buildBody(d.spec, nil, false).(object)
	for _, name := range slices.Sorted(maps.Keys(members)) {
		changes = append(changes, Change{Member: name, To: members[name], top: name})
	}
	return changes
}

// appendChanges compares one member by the rules of a JSON merge patch (RFC 7396).
func appendChanges(changes []Change, path []string, want, have any) []Change {
	top := path[0]
	if _, isSecret := want.(*secretRef); isSecret {
		return changes
	}

	wanted, isObject := want.(object)
	if members, isMerged := have.(object); isObject && (isMerged || have == nil) {
		for _, name := range slices.Sorted(maps.Keys(wanted)) {
			changes = appendChanges(changes, append(slices.Clip(path), name), wanted[name], members[name])
		}
		return changes
	}

	// null selects the default, which may be true. So it never equals a value that the server shows.
	if want == nil && have != nil || !isSame(want, have) || changesClaimType(top, want, have) {
		changes = append(changes, Change{Member: strings.Join(path, "."), From: have, To: buildBody(want, nil, false), top: top, path: path})
	}
	return changes
}

// changesClaimType reports whether two values of the member top, which isSame accepts, give different claims. In a
// token, "3", 3 and [3] are not the same.
func changesClaimType(top string, want, have any) bool {
	want = buildBody(want, nil, false)
	switch top {
	case "attributes":
		return have != nil && !reflect.DeepEqual(want, have)
	case "claim_rules":
		wanted, _ := want.([]any)
		stored, _ := have.([]any)
		return !slices.EqualFunc(wanted, stored, func(a, b any) bool {
			x, _ := a.(object)
			y, _ := b.(object)
			sameFilter := (x["only"] == nil) == (y["only"] == nil) // so that the server gets to refuse an empty one
			return sameFilter && x["list"] == y["list"] && reflect.DeepEqual(x["value"], y["value"])
		})
	}
	return false
}

// isSame reports whether the server would store want as have. Responses leave out most empty values, give
// durations and times in seconds, and give a list where a request may have one text.
func isSame(want, have any) bool {
	if have == nil {
		return isEmpty(want)
	}
	if want == nil {
		return isEmpty(have) && have != false && have != json.Number("0")
	}
	if entry, ok := want.(mapEntry); ok {
		want = entry.value
	}

	switch have := have.(type) {
	case object:
		wanted, ok := want.(object)
		for _, name := range slices.Concat(slices.Collect(maps.Keys(wanted)), slices.Collect(maps.Keys(have))) {
			ok = ok && isSame(wanted[name], have[name])
		}
		return ok
	case []any:
		items, isList := want.([]any)
		if !isList {
			items = []any{want}
		}
		return slices.EqualFunc(items, have, isSame)
	case json.Number:
		if number, isNumber := want.(json.Number); isNumber {
			return isSameNumber(number, have)
		}
		seconds, ok := parseSeconds(want)
		if text, isText := want.(string); isText && !ok {
			at, err := time.Parse(time.RFC3339, text)
			return err == nil && strconv.FormatInt(at.Unix(), 10) == have.String()
		}
		return ok && strconv.FormatInt(seconds, 10) == have.String()
	case string:
		text, ok := want.(string)
		return ok && strings.TrimRight(text, "\n") == strings.TrimRight(have, "\n")
	}
	return reflect.DeepEqual(want, have)
}

func isEmpty(v any) bool {
	switch v := v.(type) {
	case object:
		return len(v) == 0
	case []any:
		return len(v) == 0
	case nil:
		return true
	}
	return v == false || v == "" || v == json.Number("0")
}

// parseSeconds reads a whole number, or a Go duration of whole seconds.
func parseSeconds(v any) (int64, bool) {
	text, _ := v.(string)
	if number, ok := v.(json.Number); ok {
		text = number.String()
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, true
	}
	d, err := time.ParseDuration(text)
	return int64(d / time.Second), err == nil && d%time.Second == 0
}

// buildBody returns a copy of v for a request. It has the values of the secrets in send, and no other secrets.
// It keeps null only if isPatch is set, and never inside a list.
func buildBody(v any, send []*secretRef, isPatch bool) any {
	switch v := v.(type) {
	case mapEntry:
		return v.value
	case []any:
		items := make([]any, len(v))
		for i, item := range v {
			items[i] = buildBody(item, nil, false)
		}
		return items
	case object:
		members := object{}
		for name, value := range v {
			switch secret, isSecret := value.(*secretRef); {
			case isSecret && slices.Contains(send, secret):
				members[name] = *secret.value
			case name == "value" && v["claim"] != nil && value != nil: // a fixed claim, in which null is data
				members[name] = value
			case !isSecret && (value != nil || isPatch):
				members[name] = buildBody(value, send, isPatch)
			}
		}
		return members
	}
	return v
}

// decodeJSON decodes a response and keeps its numbers exact.
func decodeJSON(data []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	return d.Decode(into)
}
