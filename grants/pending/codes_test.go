package pending

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestUserCodesIgnoreCaseAndPunctuation checks that user codes ignore case and punctuation, but reject wrong letters.
func TestUserCodesIgnoreCaseAndPunctuation(t *testing.T) {
	t.Parallel()
	tests := []struct {
		typed, want string
		ok          bool
	}{
		{"BCDFG-HJKLM", "BCDFGHJKLM", true},
		{"bcdfghjklm", "BCDFGHJKLM", true},
		{" bc-df. gh_jk–lm ", "BCDFGHJKLM", true},
		{"BCDFG-HJKL", "BCDFGHJKL", false},
		{"BCDFG-HJKLMN", "BCDFGHJKLMN", false},
		{"BCDFG-HJKL0", "", false}, // no letter stands for another
		{"BCDFG-HJKLA", "", false},
		{"BCDFG-HJKLY", "", false},
		{"BСDFG-HJKLM", "", false}, // the second is Cyrillic
		{"BCDFG-HJKL\x00", "", false},
		{"ＢCDFG-HJKLM", "", false}, // full width
		{"ſCDFG-HJKLM", "", false}, // whose upper case is S
		{"", "", false},
		{strings.Repeat("-", 100) + "BCDFGHJKLM", "", false},
	}

	for _, tt := range tests {
		got, ok := NormalizeUserCode(tt.typed)
		assert.Equal(t, tt.ok, ok, "whether %q is accepted", tt.typed)
		if ok {
			assert.Equal(t, tt.want, got, tt.typed)
		}
	}

	assert.Equal(t, "BCDFG-HJKLM", FormatUserCode("BCDFGHJKLM"))
}

func FuzzCanonical(f *testing.F) {
	for _, s := range []string{"BCDFG-HJKLM", "bcdfghjklm", "ſ-K", "\xff", strings.Repeat("B", 64)} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, typed string) {
		code, ok := NormalizeUserCode(typed)
		if !ok {
			return
		}
		require.Len(t, code, userCodeLength, "%q", typed)
		require.Empty(t, strings.Trim(code, alphabet))
		again, ok := NormalizeUserCode(FormatUserCode(code))
		require.True(t, ok)
		require.Equal(t, code, again)
	})
}

// TestUserCodesAreHardToGuess checks that letters are evenly distributed, and that the chance of guessing a pending code is
// below 1 in 2^32 (RFC 8628 §5.1).
func TestUserCodesAreHardToGuess(t *testing.T) {
	t.Parallel()
	const codes = 4000
	counts := map[rune]int{}
	for range codes {
		code := newUserCode()
		_, ok := NormalizeUserCode(code)
		require.True(t, ok, "%q is no code", code)
		for _, c := range code {
			counts[c]++
		}
	}
	want := float64(codes*userCodeLength) / float64(len(alphabet))
	for _, c := range alphabet { // five standard deviations, about
		n := float64(counts[c])
		assert.LessOrEqual(t, math.Abs(n-want), 5*math.Sqrt(want), "%c came %v times, want some %v", c, n, want)
	}
	assert.LessOrEqual(t, DeviceLifetime, int(attemptWindow/time.Second), "a request waits through more than two windows")
	guesses := 2 * maxWrongOfTenant
	assert.LessOrEqual(t, float64(guesses), math.Pow(20, userCodeLength)/math.Pow(2, 32),
		"%d guesses are too many for %d letters", guesses, userCodeLength)
}
