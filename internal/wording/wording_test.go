package wording

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestEachDoorHasItsOwnTerms(t *testing.T) {
	const text = "you would lose your role; to go on anyway, use the option confirm_lockout; nothing was changed"
	assert.Equal(t, "you would lose your role; to go on anyway, use ?confirm_lockout=true; nothing was changed", ForAPI(text))
	assert.Equal(t, "you would lose your role; nothing was changed", ForPortal(text))
	assert.Equal(t, "you would lose your role; to go on anyway, use --confirm-lockout; nothing was changed",
		ForCommand(text, func(string) string { return "--confirm-lockout" }))
	assert.Equal(t, "no address; set the field address", ForAPI("no address; set the option address"))
}

func TestTheFirstClauseAlwaysStays(t *testing.T) {
	assert.Equal(t, `no scope "the option x"`, ForPortal(`no scope "the option x"`))
}

func TestOnlyThePortalLeavesOutHowToWriteATime(t *testing.T) {
	text := "give a time in the future; " + TimeForms("expires_at")
	assert.Equal(t, "give a time in the future", ForPortal(text))
	assert.Contains(t, ForAPI(text), "; the field expires_at takes seconds since 1970")
}

func TestADurationHasItsLargestWholeUnit(t *testing.T) {
	for seconds, want := range map[int64]string{0: "0 seconds", 1: "1 second", 90: "90 seconds", 5400: "90 minutes", 86400: "1 day"} {
		assert.Equal(t, want, Duration(seconds))
	}
}
