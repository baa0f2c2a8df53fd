package arch

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	tierLine      = regexp.MustCompile(`(?m)^tier_\w+=\((.*)\)$`)
	suiteFunction = regexp.MustCompile(`(?ms)^suite_([\w-]+)\(\) \{$(.*?)^\}`)
	joinCall      = regexp.MustCompile(`testsuite\.Join\w*\(`)
	plainJoinCall = regexp.MustCompile(`^\ttestsuite\.Join(?:InPart)?\(t, "([\w-]+)"\)`)
)

// readSuites returns the commands of each suite in .ci/run, and the members of all its tiers.
func readSuites(t *testing.T) (commands map[string]string, inTiers []string) {
	t.Helper()
	script, err := os.ReadFile("../../.ci/run")
	require.NoError(t, err)
	commands = map[string]string{}
	for _, match := range suiteFunction.FindAllStringSubmatch(string(script), -1) {
		commands[match[1]] = match[2]
	}
	for _, match := range tierLine.FindAllStringSubmatch(string(script), -1) {
		inTiers = append(inTiers, strings.Fields(match[1])...)
	}
	require.NotEmpty(t, commands, "found no suite in .ci/run")
	return commands, inTiers
}

func TestEverySuiteBelongsToATier(t *testing.T) {
	commands, inTiers := readSuites(t)
	guide, err := os.ReadFile("../../docs/internals/testing.md")
	require.NoError(t, err)
	for suite := range commands {
		assert.Contains(t, inTiers, suite, "the suite %s is in no tier of .ci/run", suite)
		assert.True(t, regexp.MustCompile("(?m)^\\|[^|]*`"+suite+"`").Match(guide), "the suite %s has no row in docs/internals/testing.md", suite)
	}
	for _, suite := range inTiers {
		assert.NotEmpty(t, commands[suite], "a tier of .ci/run lists %s, but there is no such suite", suite)
	}
}

func TestWorkflowsRunEverySuiteThatNeedsNoPerson(t *testing.T) {
	manual, _ := readSuites(t)
	script, err := os.ReadFile("../../.ci/run")
	require.NoError(t, err)

	for _, run := range []struct{ tier, workflow, step string }{
		{"first", "ci", "- run: .ci/run\n"},
		{"merge", "ci", "- run: .ci/run\n"},
		{"slow", "nightly", "tier: slow\n"},
		{"long", "weekly", "tier: long\n"},
	} {
		workflow, err := os.ReadFile("../../.github/workflows/" + run.workflow + ".yml")
		require.NoError(t, err)
		assert.Contains(t, string(workflow), run.step)

		members := regexp.MustCompile(`(?m)^tier_` + run.tier + `=\((.*)\)$`).FindSubmatch(script)
		require.NotNil(t, members, run.tier)
		for suite := range strings.FieldsSeq(string(members[1])) {
			delete(manual, suite)
		}
	}
	assert.Equal(t, []string{"conformance", "hydra", "k6"}, slices.Sorted(maps.Keys(manual)))
}

// TestEveryJoinedTestIsRun keeps a test from leaving "make test" for a suite that would never find it.
func TestEveryJoinedTestIsRun(t *testing.T) {
	commands, _ := readSuites(t)
	hasTests := map[string]bool{}
	for _, f := range parse(t) {
		var previous string
		for line := range strings.Lines(string(f.text)) {
			call := plainJoinCall.FindStringSubmatch(line)
			switch {
			case !joinCall.MatchString(line):
			case call == nil || !strings.HasPrefix(previous, "func Test"):
				t.Errorf("%s: join a suite in the first line of a Test function, with a string literal: %s", f.path, line)
			case !strings.Contains(commands[call[1]], "run_joined_tests"):
				t.Errorf("%s: .ci/run has no suite %q that runs joined tests", f.path, call[1])
			default:
				hasTests[call[1]] = true
			}
			previous = line
		}
	}
	for suite, text := range commands {
		if strings.Contains(text, "run_joined_tests") && !hasTests[suite] {
			t.Errorf("no test has joined the suite %s", suite)
		}
	}
}
