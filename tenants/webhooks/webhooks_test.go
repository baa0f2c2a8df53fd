package webhooks

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
)

func TestFilter(t *testing.T) {
	for _, c := range []struct {
		filter, eventType string
		want              bool
	}{
		{"", "client.create", true},
		{"*", "client.create", true},
		{"user.* client.create", "client.create", true},
		{"client.create", "client.update", false},
		{"api.*", "api_key.create", false},
		{"api*.*", "api_key.create", true},
		{"*.delete", "user.delete", true},
		{"!login.*", "user.delete", true},
		{"!login.*", "login.accept", false},
		{"login.* !login.accept", "login.accept", false},
		{"login.* !login.accept", "user.delete", false},
	} {
		assert.Equal(t, c.want, wants(strings.Fields(c.filter), c.eventType), "%+v", c)
	}
}

func TestPatternsOfEvents(t *testing.T) {
	for _, tt := range []struct {
		name, pattern string
		want          bool
	}{
		{"a star alone is one", "*", true},
		{"a kind and an action may be excluded", "!api_key.*", true},
		{"a kind needs an action", "client", false},
		{"there are no capitals", "Client.create", false},
		{"there are no classes of characters", "client.[a", false},
	} {
		assert.Equal(t, tt.want, IsPattern(tt.pattern), tt.name)
	}
}

func TestSecretsHaveTheFormOfStandardWebhooks(t *testing.T) {
	const secret = "whsec_+/+/MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSwAA=="
	for _, tt := range []struct {
		name, secret string
		want         bool
	}{
		{"padded base64 follows the prefix", secret, true},
		{"the prefix is needed", strings.TrimPrefix(secret, "whsec_"), false},
		{"the padding is needed", strings.TrimRight(secret, "="), false},
		{"base64url will not do", strings.ReplaceAll(secret, "+/", "-_"), false},
		{"24 bytes are enough", FormatSecret(make([]byte, 24)), true},
		{"23 are too few", FormatSecret(make([]byte, 23)), false},
		{"65 are too many", FormatSecret(make([]byte, 65)), false},
	} {
		_, err := parseSecret(tt.secret)
		assert.Equal(t, tt.want, err == nil, tt.name)
	}
}

func TestTypeIsKindAndAction(t *testing.T) {
	for line, want := range map[string]string{
		`{"kind":"application key","action":"create"}`:         "application_key.create",
		`{"kind":"/admin/v1/cluster/leader","action":"POST"}`:  "admin_v1_cluster_leader.post",
		`{"kind":"client","action":"purge","change":"delete"}`: "client.delete",
		`damaged`: "other.other",
	} {
		assert.Equal(t, want, eventOf("default", 1, []byte(line)).Type)
	}
}

func TestPausesDoubleAndFollowRetryAfter(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	w := &worker{Sender: &Sender{Now: func() time.Time { return now }, Log: slog.New(slog.DiscardHandler)}, progress: &state.WebhookProgress{}}
	fail := func(failure error) time.Duration {
		pause, err := w.noteFailure(context.Background(), failure)
		require.NoError(t, err)
		now = now.Add(pause)
		return pause
	}
	var pauses []time.Duration
	for range 12 {
		pauses = append(pauses, fail(errors.New("connection refused")))
	}
	assert.InEpsilon(t, time.Second, pauses[0], 0.1)
	assert.InEpsilon(t, 2*pauses[4], pauses[5], 0.2)
	assert.InEpsilon(t, longestPause, pauses[11], 0.1)
	assert.Equal(t, 20*time.Minute, fail(&refusal{http.StatusTooManyRequests, 20 * time.Minute}))
	assert.Equal(t, time.Hour, fail(&refusal{http.StatusServiceUnavailable, 1000 * time.Hour}))
}

// FuzzSecretsAndPatterns checks that an accepted secret has one spelling, and that an accepted pattern matches its own example.
func FuzzSecretsAndPatterns(f *testing.F) {
	for _, seed := range []string{FormatSecret(make([]byte, 32)), "whsec_", "whsec_a-_b", "client.*", "!*", "[.x"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if key, err := parseSecret(text); err == nil {
			assert.Equal(t, text, FormatSecret(key))
		}
		if example, excludes := strings.CutPrefix(text, "!"); IsPattern(text) {
			assert.Equal(t, !excludes, wants([]string{text}, strings.ReplaceAll(example, "*", "x")))
		}
	})
}
