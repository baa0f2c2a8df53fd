package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var areaLine = regexp.MustCompile(`(?m)^//   - (\w+): `)

// TestEveryAPITestIsInAnArea keeps a test from being missed by "make test AREA=NAME".
func TestEveryAPITestIsInAnArea(t *testing.T) {
	doc, err := os.ReadFile("../api/doc.go")
	require.NoError(t, err)
	var areas []string
	for _, match := range areaLine.FindAllStringSubmatch(string(doc), -1) {
		areas = append(areas, match[1])
	}

	testsIn := map[string]int{}
	for _, f := range parse(t) {
		if f.pkg != "test/api" || !f.test {
			continue
		}
		area, _, _ := strings.Cut(filepath.Base(f.path), "_")
		tests := strings.Count(string(f.text), "\nfunc Test") - strings.Count(string(f.text), "\nfunc TestMain(")
		testsIn[area] += tests
		if area == "helpers" {
			assert.Zero(t, tests, "%s: move its tests into a file of an area", f.path)
		} else {
			assert.Contains(t, areas, area, "%s: begin its name with an area from test/api/doc.go", f.path)
		}
	}
	for _, area := range areas {
		assert.NotZero(t, testsIn[area], "test/api/doc.go lists the area %s, which has no tests", area)
	}
}
