package apiimport

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/match"
)

// Change is one difference between an API and a document.
type Change struct {
	// Action is "add", "change" or "remove", or "keep" if Before was set by hand and stays.
	Action string `json:"action"`
	Kind   string `json:"kind"` // "setting", "operation", "scope" or "role"
	Name   string `json:"name"`
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
}

// Import is the input of Merge.
type Import struct {
	Stored, Document Definition
	Baseline         []byte            // from the last import of this API
	Chosen           map[string]string // settings that replace both the stored ones and the document's, unless they are ""
	Overwrite        bool              // the document replaces all operations, and each setting that it has
	Earlier          *EarlierVersion   // of an API that the document creates as a new version, or nil
}

// Merged is the API after an import.
type Merged struct {
	Definition
	Changes []Change
	// Baseline has two hashes for each setting and operation of the document, of its name and of its value. It is stored,
	// so if keyOf or Describe change, the next import takes the operations for an administrator's own.
	Baseline []byte
}

const hashSize = 8

func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return string(sum[:hashSize])
}

func keyOf(method, path string) string { return cmp.Or(method, "*") + " " + match.Shape(path) }

// Describe says who may use an operation, as in "read + write, admin". It returns "" for the zero value.
func Describe(r match.Operation) string {
	switch {
	case r.Path == "":
		return ""
	case r.Closed:
		return "closed to all"
	case r.Public:
		return "no token needed"
	}

	alternatives := slices.Clone(r.Scopes)
	for _, set := range r.ScopeSets {
		alternatives = append(alternatives, strings.Join(slices.Sorted(slices.Values(set)), " + "))
	}
	slices.Sort(alternatives)

	text := cmp.Or(strings.Join(alternatives, ", "), "any valid token")
	if r.UsersOnly {
		return text + " (users only)"
	}
	return text
}

// parseBaseline returns the hash of each value by the hash of its name.
func parseBaseline(baseline []byte) map[string]string {
	values := map[string]string{}
	for rest := string(baseline); len(rest) >= 2*hashSize; rest = rest[2*hashSize:] {
		values[rest[:hashSize]] = rest[hashSize : 2*hashSize]
	}
	return values
}

type merger struct {
	Merged
	last map[string]string // the previous baseline
	next []string
}

// Merge applies a document to an API. What is still as the last import left it follows the document, and what somebody
// has added, changed or deleted since then stays so.
func Merge(in Import) Merged {
	m := merger{last: parseBaseline(in.Baseline)}
	m.Settings = maps.Clone(in.Stored.Settings)
	for _, name := range slices.Sorted(maps.Keys(m.Settings)) {
		text, isInFormat := in.Document.Settings[name]
		m.remember(name, text)
		change := Change{Kind: "setting", Name: name, Before: m.Settings[name], After: cmp.Or(in.Chosen[name], text)}
		forced := in.Chosen[name] != "" || in.Overwrite && text != ""
		if (isInFormat || forced) && m.decide(name, change, forced) {
			m.Settings[name] = change.After
		}
	}

	m.mergeOperations(in)
	if in.Earlier != nil {
		m.keepRestrictions(in.Earlier)
	}
	if len(m.Operations) == 0 { // that would allow every path
		m.Operations = []match.Operation{{Path: "/*", Closed: true}}
	}

	slices.Sort(m.next)
	m.Baseline = []byte(strings.Join(m.next, ""))
	return m.Merged
}

func (m *merger) mergeOperations(in Import) {
	var keys []string
	pairs := map[string]*[2]match.Operation{}
	for side, operations := range [][]match.Operation{in.Stored.Operations, in.Document.Operations} {
		for _, r := range operations {
			key := keyOf(r.Method, r.Path)
			if pairs[key] == nil {
				keys = append(keys, key)
				pairs[key] = new([2]match.Operation)
			}
			if pairs[key][side].Path == "" { // of two equal paths, the first counts
				pairs[key][side] = r
			}
		}
	}

	for _, key := range keys {
		operation, wanted := pairs[key][0], pairs[key][1]
		name := cmp.Or(wanted.Method, operation.Method, "*") + " " + cmp.Or(wanted.Path, operation.Path)
		change := Change{Kind: "operation", Name: name, Before: Describe(operation), After: Describe(wanted)}
		m.remember(key, change.After)

		if wanted.Public { // no document has a rate, or speaks of WebSockets
			wanted.RatePerAddress = operation.RatePerAddress
			wanted.NoWebSocket = operation.NoWebSocket || !operation.Public
		}
		wanted.WithoutSlash = operation.WithoutSlash
		wanted.BeyondBudget = operation.BeyondBudget
		if m.decide(key, change, in.Overwrite || len(in.Stored.Operations) == 0) {
			operation = wanted
		}
		if operation.Path != "" {
			m.Operations = append(m.Operations, operation)
		}
	}
}

func (m *merger) remember(key, text string) {
	if text != "" {
		m.next = append(m.next, hash(key)+hash(text))
	}
}

// decide records a difference, and reports whether the new value applies.
func (m *merger) decide(key string, change Change, isForced bool) bool {
	switch {
	case change.Before == change.After:
		return true
	case !isForced && hash(change.Before) != cmp.Or(m.last[hash(key)], hash("")):
		change.Action = "keep"
	case change.Before == "":
		change.Action = "add"
	case change.After == "":
		change.Action = "remove"
	default:
		change.Action = "change"
	}
	m.Changes = append(m.Changes, change)
	return change.Action != "keep"
}
