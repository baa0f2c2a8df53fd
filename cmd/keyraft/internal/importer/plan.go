package importer

import (
	"fmt"
	"slices"
	"strings"
)

// Lengths of a Window, in seconds.
const (
	Second = 1
	Minute = 60
	Hour   = 60 * Minute
	Day    = 24 * Hour
	Month  = 30 * Day
	Year   = 12 * Month
)

// Limits of a plan and of a Window. The second keeps products within 64 bits.
const (
	maxRate  = 1_000_000
	maxCalls = 1 << 40
)

// Window is a limit of another gateway: so many calls in so many seconds. Both are positive.
type Window struct{ Calls, Seconds int64 }

// scale returns the window of this length that has the same average, rounded down.
func (w Window) scale(seconds int64) Window {
	return Window{min(w.Calls, maxCalls) * seconds / w.Seconds, seconds}
}

// fit returns the nearest window that a plan can have. A rate lets a caller make all its calls at once, so between a minute and an
// hour it chooses the one that comes nearer to burst, the number that the source allowed at once.
func (w Window) fit(burst int64) Window {
	perMinute, perHour := w.scale(Minute), w.scale(Hour)
	fitsHour := w.Seconds > Minute && perHour.Calls > 0 && perHour.Calls <= maxRate
	hourIsNearer := float64(perMinute.Calls)*float64(perHour.Calls) < float64(burst)*float64(burst)
	switch {
	case w.Seconds < Minute && w.Calls%w.Seconds == 0, w.Seconds < Day && perMinute.Calls > maxRate:
		return Window{min(w.scale(Second).Calls, maxRate), Second}
	case w.Seconds < Day && fitsHour && hourIsNearer:
		return perHour
	case w.Seconds < Day && perMinute.Calls > 0:
		return perMinute
	case w.Seconds < Month && w.scale(Day).Calls > 0:
		return w.scale(Day)
	}
	return Window{max(w.scale(Month).Calls, 1), Month}
}

func (w Window) unit() string {
	return map[int64]string{Second: "second", Minute: "minute", Hour: "hour", Day: "day", Month: "month"}[w.Seconds]
}

// AsLimit returns a window of a Plan as the admin API writes a rate or a quota.
func (w Window) AsLimit() map[string]any { return map[string]any{"limit": w.Calls, "per": w.unit()} }

// Plan holds the limits of a plan. A zero window is no limit.
type Plan struct{ Rate, Quota Window }

// FitPlan returns the plan that allows no more calls than any of the windows does on average. isExact is false if a window had to be
// changed or left out, because a plan has only one rate and one quota.
func FitPlan(windows []Window) (p Plan, isExact bool) {
	burst := int64(maxCalls)
	for _, w := range windows {
		burst = min(burst, w.Calls)
	}
	for _, w := range windows {
		slot := &p.Rate
		if w = w.fit(burst); w.Seconds >= Day {
			slot = &p.Quota
		}
		if slot.Calls == 0 || w.scale(Month).Calls < slot.scale(Month).Calls {
			*slot = w
		}
	}
	return p, !slices.ContainsFunc(windows, func(w Window) bool { return w != p.Rate && w != p.Quota })
}

// FitRate returns a rate that allows no more calls than any of the windows, neither at once nor on average. Of those for a second, a minute
// and an hour, it takes the one with the highest product of both. It is zero if even one call an hour is too many.
func FitRate(windows []Window) (rate Window) {
	var best float64
	for _, seconds := range []int64{Second, Minute, Hour} {
		calls := int64(maxRate)
		for _, w := range windows {
			calls = min(calls, w.Calls, w.scale(seconds).Calls)
		}

		if product := float64(calls) * float64(calls) / float64(seconds); product > best {
			best = product
			rate = Window{calls, seconds}
		}
	}
	return rate
}

// Name returns a name that says what the plan allows, such as 60-per-minute.
func (p Plan) Name() string {
	var parts []string
	for _, w := range []Window{p.Rate, p.Quota} {
		if w.Calls > 0 {
			parts = append(parts, fmt.Sprintf("%d-per-%s", w.Calls, w.unit()))
		}
	}
	if len(parts) == 0 {
		return "unlimited"
	}
	return strings.Join(parts, "-")
}

// NewRow returns the row that stores the plan under a name.
func (p Plan) NewRow(name string) *Row {
	r := &Row{Name: name, Body: map[string]any{"name": name, "rate": nil, "quota": nil}}
	for field, w := range map[string]Window{"rate": p.Rate, "quota": p.Quota} {
		if w.Calls > 0 {
			r.Body[field] = w.AsLimit()
		}
	}
	return r
}

// NoteInexactPlan reports that the row has this plan in place of limits that no plan expresses.
func (r *Row) NoteInexactPlan(p Plan) {
	r.NoteGap("its limits become "+p.Name()+", the lowest on average, because a plan has one rate and one quota",
		"check that this fits the callers' bursts, and change it with 'keyraft plan update'")
}
