package check

import (
	"fmt"
	"strings"

	"github.com/keyraft/keyraft/keymanagers"
)

// Finding is the readable result of one step in a key manager's check. Fix suggests a remedy.
// A step with both OK and Fix has not failed, but is untested or needs attention.
type Finding struct {
	Step   string `json:"step"`
	OK     bool   `json:"ok"`
	Works  string `json:"works,omitempty"` // for a step in a key's life: WorksYes, WorksNo or WorksUntested
	Detail string `json:"detail"`
	Fix    string `json:"fix,omitempty"`
	// Settings is a merge patch of the key manager (RFC 7396) with which the check has seen the step succeed.
	Settings map[string]any `json:"settings,omitempty"`
	// Command saves Settings, or follows Fix, in a POSIX shell. Variables such as "$SCOPE" stand for what only the administrator knows.
	Command string `json:"command,omitempty"`

	change patch // for Command, if the check could not try it
}

// Values of Finding.Works.
const (
	WorksYes      = "yes"
	WorksNo       = "no"
	WorksUntested = "untested"
)

// report collects the results of the steps of a key manager's connection test.
type report []Finding

// last returns the latest finding, which is valid until the next one is added.
func (r *report) last() *Finding { return &(*r)[len(*r)-1] }

func (r *report) addOK(step, format string, args ...any) {
	*r = append(*r, Finding{Step: step, OK: true, Detail: fmt.Sprintf(format, args...)})
}

func (r *report) addProblem(step, fix, format string, args ...any) {
	*r = append(*r, Finding{Step: step, Detail: fmt.Sprintf(format, args...), Fix: fix})
}

// addNote adds a step that has not failed, but that the administrator should look at. Only such steps have
// both OK and Fix.
func (r *report) addNote(step, fix, format string, args ...any) {
	*r = append(*r, Finding{Step: step, OK: true, Detail: fmt.Sprintf(format, args...), Fix: fix})
}

// toPrintable truncates text from a remote server and replaces everything except printable ASCII with "?".
func toPrintable(s string) string {
	return strings.Map(func(c rune) rune {
		if c < ' ' || c > '~' {
			return '?'
		}
		return c
	}, s[:min(len(s), keymanagers.MaxIssuer)])
}
