package retryafter

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/faketime"
)

func TestParseReadsSecondsAndDates(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) { // the clock stands at the start of the year 2000
		for value, want := range map[string]time.Duration{
			"0":                             0,
			"120":                           2 * time.Minute,
			"Sat, 01 Jan 2000 00:00:30 GMT": 30 * time.Second,
			"Fri, 31 Dec 1999 23:59:59 GMT": 0,
		} {
			got, ok := Parse(http.Header{"Retry-After": {value}})
			assert.True(t, ok, value)
			assert.Equal(t, want, got, value)
		}
	})
}

func TestParseRefusesMalformedValues(t *testing.T) {
	for _, value := range []string{"", "-1", "1.5", "soon", "Fri, 31 Dec 1999", "9223372036854775807"} {
		got, ok := Parse(http.Header{"Retry-After": {value}})
		assert.False(t, ok, value)
		assert.Zero(t, got, value)
	}
}
