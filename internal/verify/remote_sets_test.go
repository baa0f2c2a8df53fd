package verify_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// TestRemoteSets checks that a key set is fetched once per cool-down and replaces the old set. If fetching
// fails, the old set is used for an hour.
func TestRemoteSets(t *testing.T) {
	t.Parallel()
	const url = "https://app.example/jwks"
	now := time.Unix(1_800_000_000, 0)
	fetched, failed := 0, 0
	body, down := testproof.New(t).JWKS(t, "one"), error(nil)
	sets := &verify.RemoteSets{
		Fetch:  func(context.Context, string, int64) ([]byte, error) { fetched++; return body, down },
		Now:    func() time.Time { return now },
		Failed: func(string, error) { failed++ },
	}

	step := func(name string, ahead time.Duration, kid string, has bool, times int) {
		t.Helper()
		now = now.Add(ahead)
		set, err := sets.GetKeySet(t.Context(), "a", url, kid)
		if err != nil && !errors.Is(err, verify.ErrNoSet) {
			t.Fatal(err)
		}
		found := false
		if err == nil {
			_, found = set.Lookup(kid)
		}
		assert.Equal(t, has, found, name)
		assert.Equal(t, times, fetched, name)
	}

	step("the first use", 0, "one", true, 1)
	step("a second", time.Second, "one", true, 1)

	body = testproof.New(t).JWKS(t, "two")
	step("a new kid, too soon", time.Second, "two", false, 1)
	step("a new kid", 30*time.Second, "two", true, 2)
	step("the old one, too soon", time.Second, "one", false, 2)

	down = errors.New("gone")
	step("an old set that can't be had", 11*time.Minute, "two", true, 3)
	step("within the cool-down", time.Second, "two", true, 3)
	step("after an hour", time.Hour, "two", false, 4)
	assert.Equal(t, 2, failed)

	// A set of encryption keys is returned in full for encryption, and has no signing keys.
	down, body = nil, []byte(`{"keys":[{"kty":"EC","crv":"P-256","use":"enc","x":"AA","y":"AA"}]}`)
	has := func(word string) func([]byte) bool {
		return func(document []byte) bool { return strings.Contains(string(document), word) }
	}
	document := func(name string, ahead time.Duration, word string, times, failures int) {
		t.Helper()
		now = now.Add(ahead)
		got, err := sets.GetDocument(t.Context(), "a", url, has(word))
		require.NoError(t, err, "%s: %s", name, got)
		assert.True(t, has("enc")(got), "%s: %s", name, got)
		assert.Equal(t, times, fetched, name)
		assert.Equal(t, failures, failed, name)
	}

	document("one for encryption", time.Hour, "enc", 5, 2)
	document("once more", time.Second, "enc", 5, 2)
	document("what is not there, too soon", time.Second, "x5c", 5, 2)
	document("what is not there", time.Minute, "x5c", 6, 2)

	step("no key of it verifies", time.Minute, "two", false, 7)
	assert.Equal(t, 3, failed)

	_, err := new(verify.RemoteSets).GetDocument(t.Context(), "a", url, has("enc"))
	assert.ErrorIs(t, err, verify.ErrNoSet, "no way to fetch")
	_, err = new(verify.RemoteSets).GetKeySet(t.Context(), "a", url, "one")
	assert.ErrorIs(t, err, verify.ErrNoSet, "no way to fetch")
}

// TestRemoteSetsAreSharedFairly checks that one tenant can take neither all fetches nor the whole cache.
func TestRemoteSetsAreSharedFairly(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		body := testproof.New(t).JWKS(t, "k")
		hang := make(chan struct{})
		var fetches atomic.Int32
		sets := &verify.RemoteSets{Now: time.Now, Fetch: func(_ context.Context, url string, _ int64) ([]byte, error) {
			fetches.Add(1)
			if url == "quiet" {
				return body, nil
			}
			<-hang
			return nil, errors.New("down")
		}}

		flood := func(i int) { _, _ = sets.GetKeySet(t.Context(), "a", strconv.Itoa(i), "k") }
		expectFetches := func(want int32) {
			t.Helper()
			_, err := sets.GetKeySet(t.Context(), "b", "quiet", "k")
			require.NoError(t, err)
			assert.Equal(t, want, fetches.Load())
		}

		for i := range 400 {
			go flood(i)
		}
		synctest.Wait()
		expectFetches(32 + 1)

		close(hang)
		synctest.Wait()
		for i := range 6000 {
			flood(i)
		}
		expectFetches(fetches.Load())
	})
}
