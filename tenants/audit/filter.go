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

// matcher returns the function that applies f to a stored line.
func (f Filter) matcher() func(line []byte) bool {
	if f == (Filter{}) {
		return func([]byte) bool { return true }
	}
	// Decoding is the expensive part, and a line that lacks one of these texts needs none.
	var needed [][]byte
	for _, text := range []string{f.Target, f.Kind, f.Action} {
		if isNeverEscaped(text) {
			needed = append(needed, []byte(text+`"`))
		}
	}
	if isNeverEscaped(f.Actor) {
		needed = append(needed, []byte(f.Actor))
	}
	return func(line []byte) bool {
		for _, text := range needed {
			if !bytes.Contains(line, text) {
				return false
			}
		}
		return f.matches(factsOf(line))
	}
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
