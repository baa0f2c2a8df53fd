package loadgen

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestBarsSkipMissingValues checks that the chart is well-formed for any input, and that missing values get no bar.
func TestBarsSkipMissingValues(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]Bars{
		"nothing": {Title: "nothing"},
		"all of it": {
			Title: `a <b> & "c"`, X: "µs",
			Bars: []Bar{
				{Name: "<one>", Value: 10}, {Name: "two", Value: 20, Highlight: true}, {Name: "none", Value: math.NaN()}, {Name: "less", Value: -1},
			},
		},
	} {
		text := c.SVG()
		assertWellFormed(t, []byte(text))
		bars := strings.Count(text, "<rect ")
		want := min(2, len(c.Bars))
		assert.Equal(t, want, bars, name)
		assert.NotContains(t, text, "NaN", name)
	}
}
