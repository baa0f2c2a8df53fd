package apply

import (
	"fmt"
	"strings"
)

// No two APIs may be served at the same place, not even between two steps of a run.

// contextOf returns the path at which an API is served, or "" if it is disabled or has none.
func contextOf(api object) string {
	path := textOf(api, "context")
	if path == "" || api["enabled"] == false {
		return ""
	}
	return strings.TrimSuffix(strings.ReplaceAll(path, "{version}", textOf(api, "version")), "/") + "/"
}

// freedContext returns the context that the step's API may give up, or "".
func (s *Step) freedContext() string {
	if s.kind.name != kindAPI || s.live == nil || !s.IsChange() {
		return ""
	}

	before, after := s.live.members, s.finalMembers()
	if s.Action == Delete || contextOf(before) != contextOf(after) || textOf(before, "address") != textOf(after, "address") {
		return contextOf(before)
	}
	return ""
}

// freedContexts holds the steps that give up a context, by the tenant and that context.
type freedContexts map[[2]string][]*Step

func listFreedContexts(steps []*Step) freedContexts {
	freed := freedContexts{}
	for _, s := range steps {
		if path := s.freedContext(); path != "" {
			key := [2]string{s.tenant, path}
			freed[key] = append(freed[key], s)
		}
	}
	return freed
}

// neededBy returns the steps that give up the context which the API of s is to have.
func (f freedContexts) neededBy(s *Step) []*Step {
	if s.kind.name != kindAPI || s.doc == nil {
		return nil
	}
	return f[[2]string{s.tenant, contextOf(s.finalMembers())}]
}

// adviseTwoRuns replaces the server's advice to choose another context, if the plan itself frees the one that is taken. That happens
// when two APIs swap, when the other API is deleted, which comes last, or when its move waits for an administrator.
func (p *Plan) adviseTwoRuns(s *Step, refusal *Refusal) {
	if refusal == nil || refusal.Field != "context" {
		return
	}

	for _, other := range listFreedContexts(p.Steps).neededBy(s) {
		if !strings.Contains(refusal.Text, "the API "+other.name+" is served at") {
			continue
		}
		first := "move " + formatValue(other.name) + " to a free context, and have that confirmed if it is a developer's"
		if other.Action == Delete {
			first = "delete or disable " + formatValue(other.name)
		}
		fact, _, _ := strings.Cut(refusal.Text, "; ")
		refusal.Text = fmt.Sprintf("%s; do it in two runs: first %s, then apply these files", fact, first)
		return
	}
}
