package loadgen

import (
	"math"
	"strings"
	"testing"
)

// TestBars checks that the chart is well-formed for any input, and that missing values get no bar.
func TestBars(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]Bars{
		"nothing": {Title: "nothing"},
		"all of it": {
			Title: `a <b> & "c"`, X: "µs", Mark: 1, MarkName: "floor",
			Bars: []Bar{{Name: "<one>", Value: 10}, {Name: "two", Value: 20, Highlight: true}, {Name: "none", Value: math.NaN()}, {Name: "less", Value: -1}},
		},
	} {
		text := c.SVG()
		assertWellFormed(t, []byte(text))
		bars := strings.Count(text, "<rect ")
		if want := min(2, len(c.Bars)); bars != want || strings.Contains(text, "NaN") {
			t.Errorf("%s: %d bars, want %d:\n%s", name, bars, want, text)
		}
	}
}
