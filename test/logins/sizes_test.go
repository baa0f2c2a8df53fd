package logins

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

func TestALoginStoresWhatTheManualSays(t *testing.T) {
	t.Parallel()
	s := newVendorSite(t, testpeer.Okta, nodeOptions{})
	measure := func() (sum int) {
		v, err := s.View(t.Context(), state.Linearizable)
		require.NoError(t, err)
		for _, table := range state.Tables() {
			_, size, err := v.MeasureTable(&table)
			require.NoError(t, err)
			if !strings.Contains(table.Label(), "audit") && !strings.HasSuffix(table.Label(), "_key") {
				sum += size
			}
		}
		return sum
	}

	before := measure()
	s.signIn(offline)
	first := measure()
	s.signIn(offline)
	later := measure()

	page, err := os.ReadFile("../../docs/reference/limits.md")
	require.NoError(t, err)
	stated := regexp.MustCompile(`through a provider stores about ([\d,]+) bytes, and each further one ([\d,]+)`).FindSubmatch(page)
	require.NotNil(t, stated)
	for i, got := range []int{first - before, later - first} {
		want, err := strconv.Atoi(strings.ReplaceAll(string(stated[i+1]), ",", ""))
		require.NoError(t, err)
		t.Logf("%d bytes", got)
		assert.InEpsilon(t, want, got, 0.25)
	}
}
