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
		return invalidField("sunset_at", "this time is out of range; the option sunset_at takes seconds since 1970, such as %d",
			now.AddDate(0, 6, 0).Unix())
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

// revokeParam makes the write that disables an API end the tokens for its audiences.
const revokeParam = "revoke"

// checkRevocation reports whether an update asks to end the API's tokens. disables says that it names enabled: false.
func (r *request) checkRevocation(in *apiBody, disables bool) (bool, error) {
	revokes, err := r.boolParam(revokeParam)
	switch {
	case !revokes:
		return false, err
	case !disables:
		return false, invalidField(revokeParam, "this goes with disabling the API, or its callers would get new tokens at once")
	case len(in.Audience) == 0:
		return false, invalidField(revokeParam, "the API has no audience, so no token is for it in particular; revoke those of its callers")
	}
	return true, nil
}

// warnOfLastingTokens says what disabling an API has left, if services can take its tokens without a gateway.
func warnOfLastingTokens(api *state.API) []string {
	if len(api.GetAudience()) == 0 || !api.NamesBuiltIn() {
		return nil
	}
	return []string{"enabled: this, and its receipt, covers only gateways; a service that checks tokens itself takes those that were " +
		"issued until they expire, unless you disable the API with the option revoke, which also ends them at their other APIs"}
}
