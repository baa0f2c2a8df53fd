package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
)

const (
	usersOnlyFlag   = "users-only"
	usersOnlyMember = "users_only"
)

// parseOperations returns the operations of --operation and --users-only. Without "=", the second only marks an operation,
// and has no member for scopes.
func parseOperations(cmd *cobra.Command) ([]map[string]any, error) {
	operations := []map[string]any{}
	for _, flag := range []string{"operation", usersOnlyFlag} {
		for _, text := range valuesOf(cmd.Flag(flag)) {
			at, scopes, hasScopes := strings.Cut(text, "=")
			at, isBeyondBudget := strings.CutSuffix(strings.TrimSpace(at), " beyond-budget")
			method, path, ok := strings.Cut(at, " ")
			if !ok || !strings.HasPrefix(path, "/") {
				return nil, usage.Errorf("--%s %q is not \"METHOD PATH=SCOPE,SCOPE\", such as \"GET /{id}=orders:read\"", flag, text)
			}

			operation := newOperation(method, path, scopes)
			if isBeyondBudget {
				operation["beyond_budget"] = true
			}
			if flag == usersOnlyFlag && !hasScopes {
				isSame := func(other map[string]any) bool { return identifyEntry(other).key == identifyEntry(operation).key }
				if i := slices.IndexFunc(operations, isSame); i >= 0 {
					operations[i][usersOnlyMember] = true
					continue
				}
				delete(operation, "scopes")
			}
			if flag == usersOnlyFlag {
				operation[usersOnlyMember] = true
			}
			operations = append(operations, operation)
		}
	}
	return operations, nil
}

// parseMarkedOperation returns the operation of one value of --public or --closed. A public one may have marks after its path, and
// end in its rate for each address.
func parseMarkedOperation(flag, text string) (map[string]any, error) {
	at, rate, hasRate := strings.Cut(strings.TrimSpace(text), "=")
	method, path, _ := strings.Cut(at, " ")
	path, marks, _ := strings.Cut(path, " ")
	if !strings.HasPrefix(path, "/") || (hasRate || marks != "") && flag != "public" {
		return nil, usage.Errorf("--%s %q is not \"METHOD PATH\", such as \"GET /health\"", flag, text)
	}

	operation := map[string]any{"method": method, "path": path, "scopes": []string{}, flag: true}
	for mark := range strings.FieldsSeq(marks) {
		if !slices.Contains([]string{"websocket", "without-slash", "beyond-budget"}, mark) {
			return nil, usage.Errorf("--public %q has a word after its path other than websocket, without-slash and beyond-budget", text)
		}
		operation[strings.ReplaceAll(mark, "-", "_")] = true
	}
	if !hasRate {
		return operation, nil
	}

	limit, err := limitFlag{periods: ratePeriods}.parse(rate)
	if err != nil {
		return nil, usage.Errorf("--public %q is not \"METHOD PATH\" or \"METHOD PATH=RATE\", such as \"POST /login=5/min\"", text)
	}
	if limit != nil {
		operation["rate_per_address"] = limit
	}
	return operation, nil
}

// mergeOperations is mergeList for the operations of an API. Only --users-only changes whether one is for users only, and
// without scopes it changes nothing else.
func mergeOperations(stored, given any, edits []listEdit) ([]any, error) {
	old, _ := stored.([]any)
	forUsers := map[string]bool{}
	for _, entry := range old {
		members, _ := entry.(map[string]any)
		forUsers[identifyEntry(entry).key] = members[usersOnlyMember] == true
	}

	var others []listEdit
	for _, e := range edits {
		if e.flag != usersOnlyFlag {
			others = append(others, e)
			continue
		}
		if e.replaces {
			clear(forUsers)
		}
		for _, name := range e.removed {
			key, _, _ := strings.Cut(name, "=")
			if !forUsers[key] {
				return nil, fmt.Errorf("nothing was changed: no operation %q is for users only; 'get' shows the entries", key)
			}
			forUsers[key] = false
		}
	}

	added, _ := given.([]any)
	var whole, marks []any
	for _, entry := range added {
		members, _ := entry.(map[string]any)
		if members[usersOnlyMember] == true {
			forUsers[identifyEntry(entry).key] = true
		}
		if members[usersOnlyMember] == true && members["scopes"] == nil {
			marks = append(marks, entry)
		} else {
			whole = append(whole, entry)
		}
	}

	merged, err := mergeList(stored, whole, others)
	if err != nil {
		return nil, err
	}
	for _, mark := range marks {
		key := identifyEntry(mark).key
		switch i := slices.IndexFunc(merged, func(entry any) bool { return identifyEntry(entry).key == key }); {
		case i < 0:
			return nil, fmt.Errorf("nothing was changed: the API has no operation %q; to add it, write \"%[1]s=SCOPE\", or \"%[1]s=\" for any user", key)
		case identifyEntry(merged[i]).flag == "closed":
			return nil, fmt.Errorf("nothing was changed: %q is closed; to open it for users, write \"%[1]s=SCOPE\"", key)
		case identifyEntry(merged[i]).flag == "public":
			merged[i] = mark
		}
	}

	for i, entry := range merged {
		if id := identifyEntry(entry); id.flag == "operation" {
			members, _ := entry.(map[string]any)
			members = maps.Clone(members)
			delete(members, usersOnlyMember)
			if forUsers[id.key] {
				members[usersOnlyMember] = true
			}
			merged[i] = members
		}
	}
	return merged, nil
}
