package audit

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strings"
)

// Filter selects audit rows. A zero field selects all.
type Filter struct {
	Since, Until int64  // Unix milliseconds, both inclusive
	Actor        string // any part of the name, or the whole ID or client
	Action, Kind string
	Target       string // or its name, or whom it belongs to
	HideLogins   bool
}

// facts holds the fields of a row that filters look at.
type facts struct {
	Time                                      float64
	Actor, Action, Kind, Target, Client, User string
	ActorID                                   string `json:"actor_id"`

	ActorName  string `json:"actor_name"`
	TargetName string `json:"target_name"`
	Change     string
	About      about

	Before, After json.RawMessage
}

// actors returns the text in which Filter.Actor may be any part.
func (f *facts) actors() string {
	if f.ActorName == "" {
		return f.Actor
	}
	return f.Actor + "\n" + f.ActorName
}

// targets returns the texts of which Filter.Target must be one. The index has room for no more than three.
func (f *facts) targets() []string {
	return []string{f.Target, f.TargetName, cmp.Or(f.User, f.About.ApplicationName, f.About.ClientID)}
}

func factsOf(line []byte) (f facts) {
	_ = json.Unmarshal(line, &f) // a damaged row has no facts, and Verify reports it
	return f
}

func (f *facts) millis() int64 { return int64(math.Round(f.Time * 1000)) }

func (f *facts) isLogin() bool { return strings.HasPrefix(f.Kind, KindLogin) }

// matcher returns the function that applies f to a stored line of a tenant's log. names may be nil.
func (f Filter) matcher(names *namer) func(tenant string, line []byte) bool {
	if f == (Filter{}) {
		return func(string, []byte) bool { return true }
	}

	clues := f.clues()
	return func(tenant string, line []byte) bool {
		if slices.ContainsFunc(clues, func(c clue) bool { return c.rulesOut(line) }) {
			return false
		}
		row := factsOf(line)
		f.complete(&row, tenant, names)
		return f.matches(row)
	}
}

// complete adds what f asks about to a row that was written without it. names may be nil.
func (f Filter) complete(row *facts, tenant string, names *namer) {
	if names == nil {
		return
	}
	if f.Actor != "" && row.ActorName == "" {
		row.ActorName = names.nameActor(tenant, row.Actor)
	}
	if f.Target != "" {
		row.TargetName = cmp.Or(row.TargetName, names.nameTarget(tenant, row))
	}
	if slices.Contains(closerVerbs, f.Action) {
		if verb := row.inferVerb(); verb != "" {
			row.Action, row.Change = verb, row.Action
		}
	}
}

// clue is a text that a matching line has. Decoding is the expensive part, and a line without it needs none.
type clue struct {
	text []byte
	// A line that has one of nameless but not nameMember may match by a name that it lacks.
	nameMember []byte
	nameless   [][]byte
}

func (f Filter) clues() (all []clue) {
	if isNeverEscaped(f.Kind) {
		all = append(all, clue{text: []byte(f.Kind + `"`)})
	}
	if isNeverEscaped(f.Action) && !slices.Contains(closerVerbs, f.Action) {
		all = append(all, clue{text: []byte(f.Action + `"`)})
	}
	if isNeverEscaped(f.Actor) {
		all = append(all, clue{[]byte(f.Actor), []byte(`"actor_name":`), [][]byte{[]byte(`"actor":"token `), []byte(`"actor":"client `)}})
	}
	if isNeverEscaped(f.Target) {
		c := clue{text: []byte(f.Target + `"`), nameMember: []byte(`"target_name":`)}
		for _, kind := range namedKinds {
			c.nameless = append(c.nameless, []byte(`"kind":"`+kind+`"`))
		}
		all = append(all, c)
	}
	return all
}

func (c clue) rulesOut(line []byte) bool {
	has := func(text []byte) bool { return bytes.Contains(line, text) }
	return !has(c.text) && (has(c.nameMember) || !slices.ContainsFunc(c.nameless, has))
}

func isNeverEscaped(text string) bool {
	special := func(c rune) bool { return c < ' ' || c > '~' || strings.ContainsRune(`"\<>&`, c) }
	return text != "" && !strings.ContainsFunc(text, special)
}

func (f Filter) matches(row facts) bool {
	if !f.overlaps(row.millis(), row.millis()) || f.HideLogins && row.isLogin() {
		return false
	}
	is := func(want, have string) bool { return want == "" || want == have }
	byActor := strings.Contains(row.actors(), f.Actor) || f.Actor == row.ActorID || f.Actor == row.Client
	byAction := (is(f.Action, row.Action) || f.Action == row.Change) && is(f.Kind, row.Kind)
	byTarget := f.Target == "" || slices.Contains(row.targets(), f.Target)
	return byActor && byAction && byTarget
}

func (f Filter) overlaps(earliest, latest int64) bool {
	return latest >= f.Since && (f.Until == 0 || earliest <= f.Until)
}
