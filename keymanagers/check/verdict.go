package check

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/keymanagers"
)

const (
	stepVerdict = "verdict"
	stepEnabled = "enabled"
)

// conclude returns the findings behind their verdict. Each piece of advice stands only at the first step that needs it.
func (l *life) conclude() []Finding {
	l.addCommands()

	var given []string
	for i, f := range *l.out {
		if f.Works == WorksUntested && f.OK && slices.Contains(given, f.Fix) {
			(*l.out)[i].Fix = ""
		}
		given = append(given, f.Fix)
	}
	return slices.Insert(*l.out, 0, l.sumUp())
}

// sumUp says in one sentence whether the key manager can be used.
func (l *life) sumUp() Finding {
	var failed, unproven []string
	var hasProposal, needsProposal bool
	works := map[string]string{}
	for _, f := range *l.out {
		works[f.Step] = f.Works
		hasProposal = hasProposal || f.Settings != nil
		switch {
		case f.OK:
		case f.Settings != nil:
			needsProposal = true
		case f.Works == WorksUntested:
			unproven = append(unproven, f.Step)
		default:
			failed = keymanagers.Union(failed, []string{f.Step})
		}
	}

	verdict := Finding{Step: stepVerdict, OK: len(failed)+len(unproven) == 0 && !needsProposal}
	if hasProposal {
		verdict.Command = l.checkAgain("")
	}
	_, needsIssuer := works[stepTrustedIssuer]
	callers := describeCallers(works[stepAPI], works[stepUserAPI])
	switch {
	case slices.ContainsFunc(*l.out, func(f Finding) bool { return f.Step == stepEnabled && !f.OK }):
		verdict.Detail = "This key manager is disabled, so none of its tokens is accepted."
	case needsIssuer:
		verdict.Detail = "Gateways cannot take this server's tokens as they are, but you can add it as a trusted issuer."
	case needsProposal:
		verdict.Detail = "This key manager needs other settings, so save the proposed ones and check again."
	case len(failed) > 0 && callers != "":
		verdict.Detail = callers + ", but " + describeFailures(failed) + "."
	case len(failed) > 0:
		verdict.Detail = "This key manager is not ready, because " + describeFailures(failed) + "."
	case len(unproven) > 0:
		verdict.Detail = "Nothing shows yet that your applications can call an API, because the check needs a client or a token of theirs."
	case callers == "":
		verdict.Detail = "Nothing has failed, but no call to an API with an audience and a scope was tested."
	case works[stepUserAPI] == WorksUntested:
		verdict.Detail = callers + ", and users are untested."
	case works[stepAPI] == WorksUntested:
		verdict.Detail = callers + ", and machines are untested."
	default:
		verdict.Detail = callers + "."
	}
	return verdict
}

// describeCallers begins a sentence about who has passed at an API, or returns "" if nobody has.
func describeCallers(machines, users string) string {
	const canCall = " can call your APIs with this server's tokens"
	switch {
	case machines == WorksYes && users == WorksYes:
		return "Machines and users" + canCall
	case machines == WorksYes:
		return "Machines" + canCall
	case users == WorksYes:
		return "Users" + canCall
	}
	return ""
}

func describeFailures(steps []string) string {
	last := len(steps) - 1
	if last == 0 {
		return "the step " + steps[0] + " fails"
	}
	return "the steps " + strings.Join(steps[:last], ", ") + " and " + steps[last] + " fail"
}
