package arch

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// faultRows is the number of faults in each section of docs/internals/threats.md, by the letter of their codes.
var faultRows = map[string]int{
	"K": 35, "P": 10, "N": 12, "D": 13, "C": 7, "M": 8, "S": 11, "U": 8, "O": 10, "G": 13, "Y": 9, "T": 8, "E": 10,
}

var faultRow = regexp.MustCompile(`(?m)^\| (([A-Z])\d+) \|.*\| ([^|]+) \|$`)

// TestEveryFaultHasATestOrAReason checks the last column of the faults in docs/internals/threats.md. Run it with -v to
// see the counts.
func TestEveryFaultHasATestOrAReason(t *testing.T) {
	page, err := os.ReadFile("../../docs/internals/threats.md")
	require.NoError(t, err)
	_, faults, _ := strings.Cut(string(page), "\n## Faults\n")
	faults, _, _ = strings.Cut(faults, "\n## ")
	found := map[string]int{}
	tested := 0
	var untested []string
	for _, row := range faultRow.FindAllStringSubmatch(faults, -1) {
		code, letter, tests := row[1], row[2], row[3]
		found[letter]++
		reason, hasReason := strings.CutPrefix(tests, "No test: ")
		switch {
		case hasReason && strings.HasSuffix(reason, "."):
			untested = append(untested, code)
		case testName.MatchString(tests):
			tested++
		default:
			t.Errorf(`%s names no test; name one, or write "No test: " and a sentence that says why`, code)
		}
	}
	for letter, least := range faultRows {
		assert.GreaterOrEqual(t, found[letter], least, letter)
	}
	t.Logf("%d faults name a test; %d give a reason instead: %s", tested, len(untested), strings.Join(untested, " "))
}
