package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/sdk/admin"
)

const (
	removePrefix  = "remove-"
	replacePrefix = "replace-"
	// maxUpdateAttempts limits how often an update starts again because somebody else was faster.
	maxUpdateAttempts = 20
)

var (
	// fieldInHelp finds the JSON field with which the help of a flag ends.
	fieldInHelp = lazyregexp.New(`\(([\w.]+)\)$`)
	// emptinessInHelp finds what the help of a flag says about an empty list, which often allows more than any other.
	emptinessInHelp = lazyregexp.New(`(if empty|by default|the default is|defaults to)[^;(]*[^;( ]`)
)

// listEdit says how one flag of an update changes a stored list. The entries to add are in the request's body.
type listEdit struct {
	flag, field string
	removed     []string
	replaces    bool
	ifEmpty     string
}

func baseFlagName(f *pflag.Flag) string {
	return strings.TrimPrefix(strings.TrimPrefix(f.Name, removePrefix), replacePrefix)
}

// listFlagsOf returns the flags with which cmd adds to stored lists.
func listFlagsOf(cmd *cobra.Command) (lists []*pflag.Flag) {
	if cmd.Name() != "update" && cmd.Name() != "permit" {
		return nil
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if _, isList := f.Value.(pflag.SliceValue); isList && fieldInHelp.MatchString(f.Usage) {
			lists = append(lists, f)
		}
	})
	return lists
}

func addListFlags(cmd *cobra.Command) {
	lists := listFlagsOf(cmd)
	for _, f := range lists {
		add := cmd.Flags().StringSlice
		if f.Value.Type() == "stringArray" {
			add = cmd.Flags().StringArray
		}
		add(removePrefix+f.Name, nil, "remove these entries of --"+f.Name)
		add(replacePrefix+f.Name, nil, "like --"+f.Name+", but remove all its other entries")
	}
	if len(lists) > 0 {
		cmd.Long = cmp.Or(cmd.Long, cmd.Short+".") + `

What you do not name stays as it is. A flag for a list adds to that list. Its --remove- form
takes entries out, and its --replace- form sets the whole list.`
	}
}

// prepareListFlags marks a list's own flag as given and moves the values of --replace-FLAG there, so that commands
// need to read only that one.
func prepareListFlags(cmd *cobra.Command) error {
	for _, f := range listFlagsOf(cmd) {
		remove, replace := cmd.Flag(removePrefix+f.Name), cmd.Flag(replacePrefix+f.Name)
		if !f.Changed && !remove.Changed && !replace.Changed {
			continue
		}
		if slices.Contains(valuesOf(f), "") {
			return usage.Errorf("--%s has an empty entry; to remove all entries, use --%s ''", f.Name, replace.Name)
		}
		if slices.ContainsFunc(valuesOf(f), func(value string) bool { return slices.Contains(valuesOf(remove), value) }) {
			return usage.Errorf("--%s and --%s name the same entry; keep one", f.Name, remove.Name)
		}
		values := slices.DeleteFunc(slices.Concat(valuesOf(replace), valuesOf(f)), func(value string) bool { return value == "" })
		if f.Changed && len(values) == 0 { // where commas separate the entries, '' is the empty list
			if meaning := explainEmptyList(f); meaning != "" { // an unset shell variable must not lift a restriction
				return usage.Errorf("--%s is empty (%s); if you mean that, use --%s ''", f.Name, meaning, replace.Name)
			}
			replace.Changed = true
		}
		if remove.Changed && (replace.Changed || replacesRecord(cmd)) {
			return usage.Errorf("--%s has no effect on a list that is replaced; leave it out", remove.Name)
		}
		setValues(f, values)
	}
	return nil
}

// explainEmptyList returns what the list of a flag stands for while it is empty, or "" if that is simply nothing.
func explainEmptyList(f *pflag.Flag) string {
	if strings.HasPrefix(f.Usage, `"METHOD PATH`) { // these flags share one list
		return "if empty, any valid token reaches every path"
	}
	return emptinessInHelp.FindString(f.Usage)
}

func replacesRecord(cmd *cobra.Command) bool {
	replaces, _ := cmd.Flags().GetBool("replace") // false if there is no such flag
	return replaces
}

func listEditsOf(cmd *cobra.Command) (edits []listEdit) {
	for _, f := range listFlagsOf(cmd) {
		if f.Changed && !replacesRecord(cmd) {
			edits = append(edits, listEdit{
				flag: f.Name, field: fieldInHelp.FindStringSubmatch(f.Usage)[1], ifEmpty: explainEmptyList(f),
				removed: valuesOf(cmd.Flag(removePrefix + f.Name)), replaces: cmd.Flag(replacePrefix + f.Name).Changed,
			})
		}
	}
	return edits
}

// callWithStoredLists sends an update whose lists are merged with the stored ones. If-Match keeps it from undoing a
// concurrent change.
func (a *api) callWithStoredLists(ctx context.Context, r request) (json.RawMessage, error) {
	for attempt := 1; ; attempt++ {
		merged, err := a.mergeWithStored(ctx, r)
		if err != nil {
			return nil, err
		}
		answer, err := a.callCreatingMissing(ctx, merged)
		if admin.StatusOf(err) != http.StatusPreconditionFailed || attempt == maxUpdateAttempts {
			return answer, err
		}
	}
}

func (a *api) mergeWithStored(ctx context.Context, r request) (request, error) {
	if len(a.edits) == 0 {
		return r, nil
	}

	path, _, _ := strings.Cut(r.path, "?")
	answer, err := a.callPatiently(ctx, request{method: http.MethodGet, path: path, etag: &r.ifMatch})
	if err != nil {
		return r, err
	}
	var stored, body map[string]any
	if err := convertJSON(answer, &stored); err != nil {
		return r, fmt.Errorf("read the record to update: %w", err)
	}
	if err := convertJSON(r.body, &body); err != nil {
		return r, fmt.Errorf("read the record to update: %w", err)
	}

	byField := map[string][]listEdit{}
	for _, e := range a.edits {
		byField[e.field] = append(byField[e.field], e)
	}
	const properties = "additional_properties" // the PUT of a key would reset them, unless its client is a mapped one
	if stored["mapped"] == false && body[properties] == nil {
		body[properties] = stored[properties]
	}

	for _, field := range slices.Sorted(maps.Keys(byField)) {
		from, into, name := stored, body, field
		if outer, inner, isNested := strings.Cut(field, "."); isNested {
			from, _ = stored[outer].(map[string]any)
			into, _ = body[outer].(map[string]any)
			name = inner
		}
		if into[name], err = mergeField(from[name], into[name], byField[field], r.method == http.MethodPatch); err != nil {
			return r, err
		}
	}
	r.body = body
	return r, nil
}

// convertJSON decodes the JSON form of from, without rounding numbers.
func convertJSON(from, into any) error {
	text, err := json.Marshal(from)
	if err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	return d.Decode(into)
}

// mergeField returns the value to send for the one field that the edits are about.
func mergeField(stored, given any, edits []listEdit, isPatch bool) (any, error) {
	old, _ := stored.(map[string]any)
	members, isObject := given.(map[string]any)
	_, isWord := given.(string)
	switch field := edits[0].field; {
	case field == "scope", strings.HasSuffix(field, ".scope"):
		return mergeText(stored, given, " ", edits)
	case field == "api_key_header", field == "api_key_query":
		return mergeText(stored, given, ",", edits)
	case field == "operations":
		return mergeOperations(stored, given, edits)
	case isWord: // such as "all"
		return given, nil
	case field == "signals":
		audiences, err := mergeList(old["logout_audiences"], members["logout_audiences"], edits)
		members["logout_audiences"] = audiences
		return members, err
	case field == "permissions":
		if old["kind"] != members["kind"] {
			old = nil
		}
		roles, err := mergeList(old["roles"], members["roles"], edits)
		return map[string]any{"kind": members["kind"], "roles": roles}, err
	case isObject:
		return mergeMembers(old, members, edits[0], isPatch)
	}
	return mergeList(stored, given, edits)
}

func mergeText(stored, given any, separator string, edits []listEdit) (string, error) {
	split := func(value any) (entries []any) {
		text, _ := value.(string)
		for _, word := range strings.Fields(strings.ReplaceAll(text, separator, " ")) {
			entries = append(entries, word)
		}
		return entries
	}
	if _, quoted, hasDefault := strings.Cut(edits[0].ifEmpty, `"`); hasDefault && split(stored) == nil {
		stored = strings.TrimSuffix(quoted, `"`)
	}
	entries, err := mergeList(split(stored), split(given), edits)
	return strings.Join(textsOf(entries), separator), err
}

func textsOf(list any) (texts []string) {
	entries, _ := list.([]any)
	for _, entry := range entries {
		texts = append(texts, fmt.Sprint(entry))
	}
	return texts
}

// mergeMembers is mergeList for the members of an object. A merge patch names only those that change.
func mergeMembers(stored, given map[string]any, e listEdit, isPatch bool) (map[string]any, error) {
	for _, name := range e.removed {
		if _, isStored := stored[name]; !isStored {
			name, _, _ = strings.Cut(name, "=") // the value may be a secret
			return nil, fmt.Errorf("nothing was changed: cannot remove %q; --remove-%s takes only the name of a stored entry", name, e.flag)
		}
	}

	merged := map[string]any{}
	for name, value := range stored {
		switch dropped := e.replaces || slices.Contains(e.removed, name); {
		case dropped && reflect.DeepEqual(value, map[string]any{"set": true}): // a secret, which null would keep
			merged[name] = ""
		case dropped && isPatch:
			merged[name] = nil
		case !dropped && !isPatch:
			merged[name] = value
		}
	}
	maps.Copy(merged, given)
	return merged, nil
}

func mergeList(stored, given any, edits []listEdit) ([]any, error) {
	old, _ := stored.([]any)
	added, _ := given.([]any)
	merged := append([]any{}, old...)
	for _, e := range edits {
		if e.replaces {
			merged = slices.DeleteFunc(merged, func(entry any) bool { return cmp.Or(identifyEntry(entry).flag, e.flag) == e.flag })
		}
		for _, name := range e.removed {
			isNamed := func(entry any) bool { return identifyEntry(entry).isRemovedBy(e.flag, name) }
			if !slices.ContainsFunc(old, isNamed) {
				return nil, fmt.Errorf("nothing was changed: %s has no entry %q for --remove-%s; 'get' shows the entries", e.field, name, e.flag)
			}
			if merged = slices.DeleteFunc(merged, isNamed); len(merged)+len(added) == 0 && e.ifEmpty != "" {
				return nil, fmt.Errorf("nothing was changed: %q is the last entry of %s (%s); if you mean that, use --replace-%s ''",
					name, e.field, e.ifEmpty, e.flag)
			}
		}
	}
	return addEntries(merged, added)
}

// addEntries puts each added entry in the place of the stored one with the same key, or else at the end.
func addEntries(list, added []any) ([]any, error) {
	places := map[string][]int{}
	for i, entry := range list {
		key := identifyEntry(entry).key
		places[key] = append(places[key], i)
	}
	for _, entry := range added {
		id := identifyEntry(entry)
		switch at := places[id.key]; {
		case slices.ContainsFunc(list, func(other any) bool { return reflect.DeepEqual(other, entry) }):
		case len(at) == 0:
			list = append(list, entry)
		case len(at) == 1:
			list[at[0]] = keepConditions(list[at[0]], entry)
		default:
			return nil, fmt.Errorf("nothing was changed: %q has several entries; remove or replace them", id.names[0])
		}
		delete(places, id.key) // of two added entries, neither may replace the other
	}
	return list, nil
}

// keepConditions returns entry with the further conditions of old, if both are rules that map tokens to a client, or operations.
func keepConditions(old, entry any) any {
	before, _ := old.(map[string]any)
	after, _ := entry.(map[string]any)
	if conditions, ok := before["bound_claims"].(map[string]any); ok {
		named, _ := after["bound_claims"].(map[string]any)
		maps.Copy(conditions, named)
		return before
	}
	namesRule := after["public"] != nil || after["scope_sets"] != nil || len(textsOf(after["scopes"])) > 0
	if after["beyond_budget"] == true && !namesRule && before["closed"] == nil { // marking an operation must not drop its scopes
		marked := maps.Clone(before)
		marked["beyond_budget"] = true
		return marked
	}
	if before["without_slash"] == true {
		after["without_slash"] = true
	}
	return entry
}

// entryID identifies an entry of a list.
type entryID struct {
	key   string   // an added entry replaces a stored one with the same key
	names []string // what --remove-FLAG accepts
	flag  string   // set if several flags write to the list
}

// isRemovedBy reports whether --remove-FLAG NAME means this entry. Somebody who wants to end public access must not
// remove a rule that protects the path instead.
func (id entryID) isRemovedBy(flag, name string) bool {
	return slices.Contains(id.names, name) && (id.flag == flag || flag != "public" && flag != "closed")
}

func identifyEntry(entry any) entryID {
	members, _ := entry.(map[string]any)
	text := func(member string) string {
		value, _ := members[member].(string)
		return value
	}
	named := func(flag string, names ...string) entryID { return entryID{key: names[0], names: names, flag: flag} }
	scopes := "=" + strings.Join(textsOf(members["scopes"]), ",")

	switch {
	case text("remote") != "":
		return named("", text("remote")+"="+text("local"), text("remote"))
	case text("client_id") != "":
		return named("", text("client_id"))
	case text("claim") != "":
		id := named("token-claim", text("claim"), text("claim")+"="+text("source"))
		if text("source") == "" {
			id = named("fixed-claim", text("claim"), fmt.Sprint(text("claim"), "=", members["value"]))
		}
		id.key += fmt.Sprint(textsOf(members["targets"]), " ", text("scope"), " ", text("for"))
		return id
	case text("tool") != "":
		return named("tool", text("tool"), text("tool")+scopes, match.ToolsCall+" "+text("tool"))
	case text("mcp_method") == match.ToolsCall && text("mcp_name") != "":
		return identifyEntry(map[string]any{"tool": text("mcp_name"), "scopes": members["scopes"]})
	case text("mcp_method") != "":
		name := strings.TrimSpace(text("mcp_method") + " " + text("mcp_name"))
		return entryID{key: "mcp " + name, names: []string{name, name + scopes}, flag: "mcp-rule"}
	case text("path") != "":
		name := strings.ToUpper(cmp.Or(text("method"), "*")) + " " + text("path")
		for _, flag := range []string{"public", "closed"} {
			if members[flag] == true {
				return named(flag, name)
			}
		}
		return named("operation", name, name+scopes)
	}
	return named("", fmt.Sprint(entry))
}
