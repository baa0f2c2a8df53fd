package refusals

import (
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/faketime"
)

func ofClient(client, cause string) *Record {
	return &Record{Client: client, Cause: cause, IsRegistered: true}
}

func TestFloodHidesNoOtherRefusalAndIsCounted(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		var out strings.Builder
		log := NewLog(slog.New(slog.NewTextHandler(&out, nil)))
		for i := range 10_000 {
			log.Add(ofClient("loud", "same"))
			log.Add(ofClient("varied", strconv.Itoa(i)))
			log.Add(&Record{Remote: strconv.Itoa(i)})
		}
		log.Add(ofClient("quiet", "same"))
		log.Add(ofClient("loud", "rare"))
		time.Sleep(period)
		synctest.Wait()
		assert.Contains(t, out.String(), "client=quiet")
		assert.Contains(t, out.String(), "cause=rare")
		assert.Contains(t, out.String(), "suppressed=9980 client=loud last_cause=same")
		assert.Contains(t, out.String(), "suppressed=9900 client=varied")
		assert.Contains(t, out.String(), "suppressed=9500\n")
		assert.Equal(t, linesPerKind+linesPerSource+maxSources+2, strings.Count(out.String(), "request refused"))
		assert.Nil(t, log.flusher, "a timer while idle")

		log.Add(&Record{Client: "loud", Cause: "same", IsRegistered: true, RequestID: "next-period"})
		log.Flush()
		assert.Contains(t, out.String(), "next-period")
	})
}

func TestFloodEvictsOnlyItsOwnRecords(t *testing.T) {
	var recent Recent
	recent.Add(ofClient("quiet", "same"))
	for i := range 50_000 {
		recent.Add(ofClient(strconv.Itoa(i%200), "same"))
		recent.Add(&Record{Remote: strconv.Itoa(i)})
	}
	assert.Len(t, recent.Find(Filter{Client: "quiet", Limit: 5}), 1)
	assert.Len(t, recent.Find(Filter{Limit: 100_000}), 2*maxKept)
	assert.Len(t, recent.own.unregistered.sources, maxKept)
}

func TestRareCauseOutlastsARepeatedOne(t *testing.T) {
	var recent Recent
	rare := ofClient("loud", "rare")
	recent.Add(rare)
	for range 1000 {
		recent.Add(ofClient("loud", "same"))
	}
	assert.Contains(t, recent.Find(Filter{Limit: keptPerSource}), rare)
}

func TestTenantSeesNeitherDetailsNorItsPredecessor(t *testing.T) {
	var recent Recent
	recent.Add(&Record{Owner: Tenant{"acme", 1}, Detail: "disk"})
	assert.Empty(t, recent.Find(Filter{Owner: Tenant{"acme", 2}, Limit: 1}))
	assert.Empty(t, recent.Find(Filter{Owner: Tenant{"acme", 1}, Limit: 1})[0].Detail)
	assert.Equal(t, "disk", recent.Find(Filter{Limit: 1})[0].Detail)
}

func TestOnlyRandomWordsAreRedacted(t *testing.T) {
	assert.Equal(t, "no scope REDACTED here", redact("no scope q3Zx-7LmP_a9Tk2Vb8NwYc here", 100))
	assert.Equal(t, "a REDACTED", redact("a 5f0c2a9be1d45f0c2a9be1d4", 10), "across the limit")
	const plain = "assertion_audience_token_endpoint client_secret_sha256 Access-Control-Request-Method größer"
	assert.Equal(t, plain, redact(plain, 100))
}

func FuzzRedact(f *testing.F) {
	f.Add("größer q3Zx-7LmP_a9Tk2Vb8NwYc\xff")
	f.Fuzz(func(t *testing.T, text string) {
		assert.Less(t, len(redact(text, 30)), 30+len("REDACTED"))
		assert.True(t, utf8.ValidString(redact(text, 30)))
	})
}
