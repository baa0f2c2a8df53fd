package apply

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// maxShown is the number of characters of a value that a plan shows. The JSON form of a plan has whole values.
const maxShown = 200

// Describe returns the plan in plain words, one paragraph for each object. The last line has the totals.
func (p *Plan) Describe() string {
	var b strings.Builder
	count, exceptions := map[Action]int{}, 0
	for _, s := range p.Steps {
		if count[s.Action]++; s.differs {
			exceptions++
		}
		if s.Action == Keep && len(s.Notes) == 0 {
			continue
		}
		b.WriteString(strings.ToUpper(string(s.Action[:1])) + s.Title()[1:] + "\n")
		for _, c := range s.Changes {
			b.WriteString("    " + c.describe() + "\n")
		}
		for _, note := range s.Notes {
			b.WriteString("    note: " + note + "\n")
		}
	}

	if exceptions > 0 {
		_, _ = fmt.Fprintf(&b, "Objects that go on differing from their files, as their notes say: %d.\n", exceptions) // writes to memory
	}
	switch {
	case p.CountChanges() > 0:
	case exceptions > 0:
		return b.String() + "No changes.\n"
	case slices.ContainsFunc(p.Steps, func(s *Step) bool { return s.hasOtherCallers }):
		return b.String() + "No changes, but the files do not name all who may call their APIs.\n"
	default:
		return b.String() + "No changes: the cluster matches the files.\n"
	}

	for _, line := range DescribeAccess(p.AccessChanges) {
		b.WriteString(line + "\n")
	}
	return b.String() + fmt.Sprintf("Plan: %d to create, %d to update, %d to delete, %d unchanged.\n", count[Create], count[Update], count[Delete], count[Keep])
}

// Title returns the action and the object, as in `create role "clerk"`.
func (s *Step) Title() string { return string(s.Action) + " " + s.target.String() }

func (c Change) describe() string {
	if line := c.describeOpenAPIChange(); line != "" {
		return line
	}

	member := formatPath(c.Member)
	switch {
	case c.Secret != "":
		return "set the secret " + member + " from " + c.Secret
	case c.To == nil:
		return "clear " + member + " (it is " + formatShort(c.From) + ")"
	case c.From == nil:
		return "set " + member + " to " + formatShort(c.To)
	}
	before, wasList := c.From.([]any)
	after, isList := c.To.([]any)
	if wasList && isList {
		return describeListChange(member, before, after)
	}
	if from, to := formatShort(c.From), formatShort(c.To); from != to {
		return "change " + member + " from " + from + " to " + to
	}
	return "change the long value of " + member + "; --output json shows it"
}

// describeListChange returns one line for each entry that is added or removed.
func describeListChange(member string, before, after []any) string {
	top := member[strings.LastIndexByte(member, '.')+1:]
	isKept := func(v, old any) bool { return isSame(v, old) && !changesClaimType(top, []any{v}, []any{old}) }
	var lines []string
	for _, old := range before {
		if !slices.ContainsFunc(after, func(v any) bool { return isKept(v, old) }) {
			lines = append(lines, "remove "+formatShort(old)+" from "+member)
		}
	}
	for _, v := range after {
		if !slices.ContainsFunc(before, func(old any) bool { return isKept(v, old) }) {
			lines = append(lines, "add "+formatShort(v)+" to "+member)
		}
	}
	if len(lines) == 0 {
		return "change the order of " + member + " to " + formatShort(after)
	}
	return strings.Join(lines, "\n    ")
}

// formatValue returns a value on one line, without control characters and without the passwords of URLs.
func formatValue(v any) string {
	if text, ok := v.(string); ok {
		return strconv.Quote(HideURLPasswords(text))
	}
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // cannot fail for a JSON value
	return HideURLPasswords(strings.TrimSpace(b.String()))
}

func formatShort(v any) string {
	text := []rune(formatValue(v))
	if len(text) <= maxShown {
		return string(text)
	}
	return string(text[:maxShown]) + "…"
}
