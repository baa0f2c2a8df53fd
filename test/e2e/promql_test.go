package e2e

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
)

// metricNames returns the metric names in a PromQL expression, in order. It skips functions, keywords,
// labels, durations and strings, and leaves syntax errors to promtool.
func metricNames(expr string) []string {
	var names []string
	labels := false // the next parenthesis holds labels
	for i := 0; i < len(expr); {
		c := expr[i]
		switch {
		case c == '"' || c == '\'' || c == '`':
			i = skipString(expr, i)
		case c == '{':
			i = skipPast(expr, i, '}')
		case c == '[':
			i = skipPast(expr, i, ']')
		case c == '(' && labels:
			i, labels = skipPast(expr, i, ')'), false
		case c == '#':
			i = skipPast(expr, i, '\n')
		case c >= '0' && c <= '9': // a number or a duration
			for i < len(expr) && (isWordByte(expr[i]) || expr[i] == '.') {
				i++
			}
		case isWordByte(c):
			begin := i
			for i < len(expr) && isWordByte(expr[i]) {
				i++
			}

			word := expr[begin:i]
			called := strings.HasPrefix(strings.TrimLeft(expr[i:], " \n\t"), "(")
			switch strings.ToLower(word) {
			case "by", "without", "on", "ignoring", "group_left", "group_right":
				labels = called
			case "and", "or", "unless", "offset", "bool", "inf", "nan", "atan2", "start", "end":
			default:
				if !called && !isAggregation(word, expr[i:]) {
					names = append(names, word)
				}
			}
		default:
			i++
		}
	}
	return names
}

// isAggregation reports whether word is an operator followed by a grouping clause, as in sum by (a) (b).
func isAggregation(word, rest string) bool {
	next, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
	next, _, _ = strings.Cut(strings.ToLower(next), "(")
	return (next == "by" || next == "without") && !strings.ContainsAny(word, "_:")
}

func isWordByte(c byte) bool {
	return strings.IndexByte("_:0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ", c) >= 0
}

// skipPast returns the index after the next closing byte outside a string.
func skipPast(expr string, i int, closing byte) int {
	for i++; i < len(expr); {
		switch expr[i] {
		case '"', '\'', '`':
			i = skipString(expr, i)
		case closing:
			return i + 1
		default:
			i++
		}
	}
	return i
}

func skipString(expr string, i int) int {
	quote := expr[i]
	for i++; i < len(expr); i++ {
		if expr[i] == '\\' && quote != '`' {
			i++
		} else if expr[i] == quote {
			return i + 1
		}
	}
	return len(expr)
}

func TestMetricNames(t *testing.T) {
	t.Parallel()
	tests := []struct{ name, expr, want string }{
		{"a name", "up", "up"},
		{"labels are none", `up{job="a_b", instance=~"x{2}"} == 0`, "up"},
		{"functions and ranges are none", "rate(a_total[5m]) > 0.5e3", "a_total"},
		{"labels of an aggregation in front", "sum by (cluster, le) (rate(b_bucket[5m]))", "b_bucket"},
		{"and behind", "sum(c) without (job) / on(d) group_left(e) f", "c f"},
		{"operators and modifiers", "a and b or c unless d offset 50h", "a b c d"},
		{"recorded names", "cluster:a:sum{x='y'} <= floor(max(b) / 2)", "cluster:a:sum b"},
		{"over lines, with a comment", "a # not b\n  + bool c", "a c"},
		{"capitals", "SUM BY (job) (a) AND Inf", "a"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			assert.Empty(t, cmp.Diff(strings.Fields(tt.want), metricNames(tt.expr), cmpopts.EquateEmpty()), "%q", tt.want)
		})
	}
}

func FuzzMetricNames(f *testing.F) {
	for _, seed := range []string{`sum by (a) (rate(b{c="d\""}[5m]))`, "a{", "'", "sum by (", "#", "1e", "a:b offset -5m @ end()"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, expr string) {
		for _, name := range metricNames(expr) {
			assert.NotEmpty(t, name)
			assert.Contains(t, expr, name)
		}
	})
}
