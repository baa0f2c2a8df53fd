package adminapi

import (
	"time"

	"github.com/keyraft/keyraft/fsm/state"
)

// ignoreDeprecationParam lets a migration bring the subscribers that a deprecated API already has elsewhere.
const ignoreDeprecationParam = "ignore_deprecation"

// A sunset lies between the years 2001 and 9999, which catches durations and milliseconds.
const (
	earliestSunset = 1_000_000_000
	latestSunset   = 253_402_300_799
)

// deprecationSettings holds the members of an API that retire it.
type deprecationSettings struct {
	Deprecated bool  `json:"deprecated,omitempty"`
	SunsetAt   int64 `json:"sunset_at,omitempty"` // Unix seconds

	deprecatedAt int64 // set during validation
}

func deprecationSettingsOf(s *state.API) deprecationSettings {
	return deprecationSettings{Deprecated: s.IsDeprecated(), SunsetAt: s.GetSunsetAt(), deprecatedAt: s.GetDeprecatedAt()}
}

// checkDeprecation validates the members, and notes since when the API is deprecated. old is the stored API, or nil.
func (d *deprecationSettings) checkDeprecation(old *state.API, now time.Time) error {
	if d.SunsetAt != 0 && (d.SunsetAt < earliestSunset || d.SunsetAt > latestSunset) {
		return invalidField("sunset_at", "a time in seconds since 1970, such as %d", now.AddDate(0, 6, 0).Unix())
	}
	if d.SunsetAt != 0 && !d.Deprecated {
		return invalidField("sunset_at", "only a deprecated API has a sunset; deprecate it too, or remove the sunset")
	}

	switch {
	case !d.Deprecated:
		d.deprecatedAt = 0
	case old.IsDeprecated():
		d.deprecatedAt = old.GetDeprecatedAt()
	default:
		d.deprecatedAt = now.Unix()
	}
	return nil
}
