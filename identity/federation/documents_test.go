package federation

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// TestMetadataIsRefetchedAndOutlastsAnOutage checks that provider metadata is refetched when old, or earlier if it may have changed. If
// fetching fails, the cached copy is used for a day.
func TestMetadataIsRefetchedAndOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	now, reads, down := time.Unix(1_800_000_000, 0), 0, false
	d := documentCache[[]byte]{now: func() time.Time { return now }}
	get := func(after, fresh time.Duration, wantReads int, wantGood bool) {
		t.Helper()
		now = now.Add(after)
		_, err := d.get(t.Context(), "https://idp.example", fresh, func() ([]byte, error) {
			if reads++; down {
				return nil, errors.New("down")
			}
			return []byte("x"), nil
		})
		assert.Equal(t, wantReads, reads, "%v", err)
		assert.Equal(t, wantGood, err == nil, "%v", err)
	}

	get(0, freshDocument, 1, true)
	get(9*time.Minute, freshDocument, 1, true)
	get(0, againDocument, 2, true) // it may have changed its certificate
	get(20*time.Second, againDocument, 2, true)
	get(10*time.Minute, freshDocument, 3, true)

	down = true
	get(11*time.Minute, freshDocument, 4, true)
	get(time.Second, freshDocument, 4, true) // not fetched at each login
	get(23*time.Hour, freshDocument, 5, true)
	get(time.Hour, freshDocument, 6, false)
	get(time.Second, freshDocument, 6, false)

	down = false
	get(retryDocument, freshDocument, 7, true)
}
