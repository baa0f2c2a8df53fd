package backup

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestThePartsOfAnUploadHoldTerabytes(t *testing.T) {
	const maxParts, maxPartSize, twentyMillionUsers = 10_000, 5 << 30, 300e9
	var sum int64
	for count := range maxParts {
		if sum < twentyMillionUsers {
			require.LessOrEqual(t, partSize(count), int64(256<<20), "it is held in memory")
		}
		sum += partSize(count)
	}
	assert.Greater(t, sum, int64(2<<40))
	assert.LessOrEqual(t, partSize(maxParts-1), int64(maxPartSize))
}

func TestAnUploadGrowsItsPartsAndIsWholeOrAborted(t *testing.T) {
	calls := make(chan string, 100)
	s3 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch query := r.URL.Query(); {
		case query.Has("uploads"):
			_, _ = io.WriteString(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
		case query.Has("partNumber"):
			assert.NotEmpty(t, r.Header.Get("Content-MD5"))
			calls <- fmt.Sprint("part ", query.Get("partNumber"), " of ", r.Header.Get("X-Amz-Decoded-Content-Length"))
		case r.Method == http.MethodPost:
			calls <- "complete"
			_, _ = io.WriteString(w, "<CompleteMultipartUploadResult><Bucket>backups</Bucket></CompleteMultipartUploadResult>")
		default:
			calls <- r.Method
			w.WriteHeader(http.StatusNoContent)
		}
	}))
	defer s3.Close()
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	to, err := Parse("s3://backups?region=eu&endpoint="+s3.URL, nil)
	require.NoError(t, err)
	upload := func(r io.Reader) (made []string, _ error) {
		err := to.store.(*bucket).upload(t.Context(), "a.snap", r, func(count int) int64 { return 2 << count })
		for len(calls) > 0 {
			made = append(made, <-calls)
		}
		return made, err
	}

	made, err := upload(strings.NewReader("1234567"))
	require.NoError(t, err)
	assert.Equal(t, []string{"part 1 of 2", "part 2 of 4", "part 3 of 1", "complete"}, made)

	damage := errors.New("damaged")
	made, err = upload(io.MultiReader(strings.NewReader("123"), iotest.ErrReader(damage)))
	require.ErrorIs(t, err, damage)
	assert.Equal(t, []string{"part 1 of 2", "DELETE"}, made)
}
