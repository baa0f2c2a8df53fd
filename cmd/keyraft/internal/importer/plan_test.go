package importer

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAPlanAllowsNoMoreOnAverageThanAnyLimit(t *testing.T) {
	for _, tt := range []struct {
		limits  []Window
		want    string
		isExact bool
	}{
		{nil, "unlimited", true},
		{[]Window{{5, Second}, {1000, Day}, {5, Second}}, "5-per-second-1000-per-day", true},
		{[]Window{{5, Second}, {10_000, Hour}}, "166-per-minute", false},
		{[]Window{{1, Second}, {100, Minute}}, "1-per-second", false},
		{[]Window{{2, 10}}, "12-per-minute", false},
		{[]Window{{10, Hour}}, "10-per-hour", true},
		{[]Window{{100, Hour}, {1000, Day}}, "100-per-hour-1000-per-day", true},
		{[]Window{{50, Minute}, {100, Hour}}, "100-per-hour", false},
		{[]Window{{60, Minute}, {1000, Hour}}, "16-per-minute", false},
		{[]Window{{100, 5 * Minute}}, "20-per-minute", false},
		{[]Window{{100, 2 * Hour}}, "50-per-hour", false},
		{[]Window{{6e6, Hour}}, "100000-per-minute", false},
		{[]Window{{1000, Day}, {10_000, Month}}, "10000-per-month", false},
		{[]Window{{1200, Year}}, "100-per-month", false},
		{[]Window{{1e12, Minute}}, "1000000-per-second", false},
	} {
		plan, isExact := FitPlan(tt.limits)
		assert.Equal(t, tt.want, plan.Name(), tt.limits)
		assert.Equal(t, tt.isExact, isExact, tt.limits)
	}
}

func TestARateAllowsNoMoreThanAnyLimit(t *testing.T) {
	t.Parallel()
	assert.Equal(t, Window{600, Minute}, FitRate([]Window{{600, Minute}}))
	assert.Equal(t, Window{50, Hour}, FitRate([]Window{{50, Minute}, {100, Hour}}))
	assert.Equal(t, Window{41, Hour}, FitRate([]Window{{1000, Day}}))
	assert.Zero(t, FitRate([]Window{{9, Day}}))
}
