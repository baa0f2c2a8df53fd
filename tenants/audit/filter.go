package audit

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// Filter selects audit rows, whatever their letter case. A zero field selects all.
type Filter struct {
	Since, Until int64  // Unix milliseconds, both inclusive
	Actor        string // any part of the name, or the whole ID or client
	Action, Kind string
	Target       string // or its name, or whom it belongs to
	Search       string // any part of what Target may be; the index cannot help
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
	if f.Target != "" || f.Search != "" {
		row.TargetName = cmp.Or(row.TargetName, names.nameTarget(tenant, row))
	}
	if f.Search != "" && row.TargetName == "" {
		row.TargetName = names.findTitle(tenant, row)
	}
	if f.asksForCloserVerb() {
		if verb := row.inferVerb(); verb != "" {
			row.Action, row.Change = verb, row.Action
		}
	}
}

func (f Filter) asksForCloserVerb() bool { return slices.Contains(closerVerbs, fold(f.Action)) }

// fold returns the form in which filters compare texts. The index stores it.
func fold(text string) string { return strings.ToLower(text) }

// clue is a text that a matching line has. Decoding is the expensive part, and a line without it needs none.
type clue struct {
	text *state.Search
	// A line that has one of nameless but not nameMember may match by a name that it lacks.
	nameMember []byte
	nameless   [][]byte
}

func (f Filter) clues() (all []clue) {
	if isNeverEscaped(f.Kind) {
		all = append(all, clue{text: state.NewSearch(f.Kind + `"`)})
	}
	if isNeverEscaped(f.Action) && !f.asksForCloserVerb() {
		all = append(all, clue{text: state.NewSearch(f.Action + `"`)})
	}
	if isNeverEscaped(f.Actor) {
		nameless := [][]byte{[]byte(`"actor":"token `), []byte(`"actor":"client `)}
		all = append(all, clue{state.NewSearch(f.Actor), []byte(`"actor_name":`), nameless})
	}
	if isNeverEscaped(f.Target) {
		all = append(all, newTargetClue(f.Target+`"`, namedKinds))
	}
	if isNeverEscaped(f.Search) {
		all = append(all, newTargetClue(f.Search, slices.Concat(namedKinds, apiKinds)))
	}
	return all
}

func newTargetClue(text string, namelessKinds []string) clue {
	c := clue{text: state.NewSearch(text), nameMember: []byte(`"target_name":`)}
	for _, kind := range namelessKinds {
		c.nameless = append(c.nameless, []byte(`"kind":"`+kind+`"`))
	}
	return c
}

func (c clue) rulesOut(line []byte) bool {
	has := func(text []byte) bool { return bytes.Contains(line, text) }
	return !c.text.MatchesBytes(line) && (has(c.nameMember) || !slices.ContainsFunc(c.nameless, has))
}

func isNeverEscaped(text string) bool {
	special := func(c rune) bool { return c < ' ' || c > '~' || strings.ContainsRune(`"\<>&`, c) }
	return text != "" && !strings.ContainsFunc(text, special)
}

func (f Filter) matches(row facts) bool {
	if !f.overlaps(row.millis(), row.millis()) || f.HideLogins && row.isLogin() {
		return false
	}

	is := func(want string, have ...string) bool {
		return want == "" || slices.ContainsFunc(have, func(one string) bool { return fold(one) == fold(want) })
	}
	byActor := hasPart(row.actors(), f.Actor) || f.Actor == row.ActorID || f.Actor == row.Client
	byAction := is(f.Action, row.Action, row.Change) && is(f.Kind, row.Kind)
	byTarget := is(f.Target, row.targets()...) && hasPart(strings.Join(row.targets(), "\n"), f.Search)
	return byActor && byAction && byTarget
}

func hasPart(text, part string) bool { return part == "" || strings.Contains(fold(text), fold(part)) }

func (f Filter) overlaps(earliest, latest int64) bool {
	return latest >= f.Since && (f.Until == 0 || earliest <= f.Until)
}
