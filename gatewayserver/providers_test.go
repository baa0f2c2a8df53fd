package gatewayserver

import (
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/gatewayserver/modelusage"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

const providerClasses = "testdata/providers/classes.txt"

// readProviderClasses returns the class of each "usage PATH" and "header NAME".
func readProviderClasses(t *testing.T) map[string]string {
	content, err := os.ReadFile(providerClasses)
	require.NoError(t, err)

	classes := map[string]string{}
	for line := range strings.Lines(string(content)) {
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			require.Len(t, words, 3, line)
			classes[words[0]+" "+words[1]] = words[2]
		}
	}
	return classes
}

func TestEveryUsageFieldAndHeaderOfThePinnedLibrariesIsClassed(t *testing.T) {
	testsuite.Join(t, "mcp")

	python, packages := testsuite.Program(t, "python3", "python3-pip"), t.TempDir()
	const pinned = "../test/api/testdata/models/requirements.txt"
	output, err := exec.Command(python, "-m", "pip", "install", "-q", "--no-deps", "--no-compile", "--target", packages, "-r", pinned).
		CombinedOutput()
	require.NoError(t, err, "pip: %s", output)

	list := exec.Command(python, "testdata/providers/list_names.py", packages)
	list.Stderr = t.Output()
	output, err = list.Output()
	require.NoError(t, err)

	found := strings.Split(strings.TrimSpace(string(output)), "\n")
	assert.ElementsMatch(t, slices.Collect(maps.Keys(readProviderClasses(t))), found, "class each new name in "+providerClasses)
}

type tokenSum struct{ plans.Tokens }

func (s *tokenSum) Charge(tokens plans.Tokens, _ bool) { s.Tokens = s.Plus(tokens) }
func (s *tokenSum) Settle(int64)                       {}

// chargeField returns the charge for an answer that has 7 in one field. A part of the input stands beside 100 tokens of that.
func chargeField(t *testing.T, path string) plans.Tokens {
	names := strings.Split(path, ".")
	members := ""
	for _, name := range slices.Backward(names) {
		switch {
		case members == "":
			members = `"` + name + `":7`
		case name == "iterations":
			members = `"iterations":[{"type":"message",` + members + `}]`
		default:
			members = `"` + name + `":{` + members + `}`
		}
		if name == "cached_tokens" && !strings.Contains(path, "details") || strings.HasSuffix(name, "put_tokens_details") ||
			strings.HasSuffix(name, "prompt_tokens_details") {
			members += `,"input_tokens":100`
		}
	}

	var sum tokenSum
	response := &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("{" + members + "}"))}
	modelusage.NewMeter(modelusage.Request{}, &sum).Watch(response)
	_, err := io.Copy(io.Discard, response.Body)
	require.NoError(t, err)
	return sum.Tokens
}

func TestProxyTreatsEachNameAsItIsClassed(t *testing.T) {
	for entry, class := range readProviderClasses(t) {
		kind, name, _ := strings.Cut(entry, " ")
		if kind == "header" {
			assert.Contains(t, []string{"account", "credential", "passes", "answer"}, class, name)
			assert.Equal(t, class == "account", accountHeader.MatchString(name), name)
			continue
		}

		got := chargeField(t, name)
		switch class {
		case "input", "total":
			assert.Equal(t, plans.Tokens{Input: 7}, got, name)
		case "output":
			assert.Equal(t, plans.Tokens{Output: 7}, got, name)
		case "cached":
			assert.EqualValues(t, 7, got.Cached, name)
		case "cache_write":
			assert.EqualValues(t, 7, got.CacheWrite, name)
		case "part", "no_tokens", "stored":
			assert.Contains(t, []plans.Tokens{{}, {Input: 100}}, got, name)
		default:
			assert.Fail(t, "unknown class", "%s: %s", name, class)
		}
	}
}
