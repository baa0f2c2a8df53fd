package importer

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// difference is a field of an existing record that has another value in the export. The values are decoded JSON.
type difference struct {
	field          string
	here, inExport any
}

// compareWith sets the result of a row whose record exists. If the two differ, the differences replace the row's other notes.
func (r *Row) compareWith(existing map[string]any) error {
	differs, err := r.listDifferences(existing)
	if r.Result = ResultExists; len(differs) > 0 {
		r.Result = ResultDiffers
		r.Details = nil
		r.Gaps = nil
	}
	for _, d := range differs {
		r.NoteGap(d.describe(), adviseOnDifference(r.Kind))
	}
	return err
}

// adviseOnDifference never advises deleting the record, because what refers to it would go too.
func adviseOnDifference(kind string) string {
	const lead = "if the export is right, change it here "
	switch kind {
	case KindSubscription:
		return lead + "with 'keyraft subscription' and its commands update, approve, block or unblock"
	case KindAPIKey:
		return lead + "by revoking it, and adding it again with 'keyraft api-key create --key-sha256 HASH --api NAME'"
	case KindKey:
		return lead + "by hand"
	}
	return lead + "with 'keyraft " + strings.ReplaceAll(kind, " ", "-") + " update'"
}

// describe quotes both values. Of long lists, it quotes the items that the other lacks.
func (d difference) describe() string {
	if d.field == "jwks" { // a careless export may have private keys there
		return "it already exists, and differs in jwks"
	}
	const shortList = 3
	here, _ := d.here.([]any)
	inExport, _ := d.inExport.([]any)
	onlyHere, onlyInExport := listMissing(here, inExport), listMissing(inExport, here)
	if max(len(here), len(inExport)) > shortList && len(onlyHere)+len(onlyInExport) > 0 {
		return describeValues("some "+d.field, formatValue(onlyHere), formatValue(onlyInExport))
	}
	return describeValues(d.field, formatValue(d.here), formatValue(d.inExport))
}

func describeValues(field, here, inExport string) string {
	return fmt.Sprintf("it already exists, and differs in %s: %s here, %s in the export", field, cmp.Or(here, "none"), cmp.Or(inExport, "none"))
}

// listMissing returns the items that others lacks.
func listMissing(items, others []any) []any {
	return slices.DeleteFunc(slices.Clone(items), func(item any) bool {
		return slices.ContainsFunc(others, func(other any) bool { return SameValue(item, other) })
	})
}

// formatValue writes decoded JSON briefly, and without the empty members of objects.
func formatValue(value any) string {
	const maxLength = 300
	var parts []string
	switch value := value.(type) {
	case nil:
		return ""
	case string:
		parts = []string{value}
	case []any:
		if len(value) == 0 {
			return ""
		}
		for _, item := range value {
			parts = append(parts, formatValue(item))
		}
		parts = []string{"[" + strings.Join(parts, ", ") + "]"}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			if !SameValue(value[name], nil) {
				parts = append(parts, name+"="+formatValue(value[name]))
			}
		}
	default:
		text, _ := json.Marshal(value) // a number or a boolean
		parts = []string{string(text)}
	}

	// Passwords go first, because a URL that is cut off may no longer be recognized.
	text := []rune(newGap(strings.Join(parts, " "), "").What)
	if len(text) > maxLength {
		return string(text[:maxLength]) + "…"
	}
	return string(text)
}

// listDifferences returns the row's fields that differ in an existing record, by name. It ignores
// secrets, passwords and descriptions.
func (r *Row) listDifferences(existing map[string]any) (differs []difference, err error) {
	wanted := map[string]any{}
	text, err := json.Marshal(r.Body)
	if err = errors.Join(err, json.Unmarshal(text, &wanted)); err != nil {
		return nil, fmt.Errorf("encode %s: %w", r.Name, err)
	}
	if imported, ok := wanted["imported"].(map[string]any); ok && imported["id"] != nil {
		wanted["id"] = imported["id"]
		if wanted["password_hash"] != nil { // an interrupted import leaves a user without a password
			wanted["has_password"] = true
		}
	}
	for _, name := range []string{"owner", "api", "shared_by"} { // a record that somebody else controls is never the same
		wanted[name] = cmp.Or(wanted[name], any(""))
	}
	if existing[atSubscriptions] == true {
		delete(wanted, "apis")
	}
	if r.Kind == KindProvider && wanted["subject_claim"] == "" && existing["subject_claim"] == "sub" { // which is the default
		delete(wanted, "subject_claim")
	}
	unseen := []string{
		"client_secret", "client_secret_sha256", "client_secret_hash", "password_hash", "must_change_password", "imported", "description",
		"key_sha256",
	}
	for name, value := range wanted {
		if !slices.Contains(unseen, name) && !SameValue(value, existing[name]) {
			differs = append(differs, difference{name, existing[name], value})
		}
	}
	slices.SortFunc(differs, func(x, y difference) int { return strings.Compare(x.field, y.field) })
	return differs, nil
}

// SameValue reports whether two JSON values are equal. A missing value equals an empty one.
func SameValue(x, y any) bool {
	if reflect.DeepEqual(x, y) { // as most are
		return true
	}
	a, _ := json.Marshal(x) // were decoded from JSON
	b, _ := json.Marshal(y)
	empty := func(text []byte) bool {
		return slices.Contains([]string{"null", `""`, "[]", "{}", "false"}, string(text))
	}
	return string(a) == string(b) || empty(a) && empty(b)
}
