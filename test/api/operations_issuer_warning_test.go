package api

import (
	"bytes"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// sharedLog collects the log of a node.
type sharedLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *sharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *sharedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// TestDifferentIssuerCausesAWarning joins a node with another issuer, changes the cluster's, and restores an earlier backup.
// Each time, a warning must name both issuers.
func TestDifferentIssuerCausesAWarning(t *testing.T) {
	t.Parallel()
	const old, other = "https://old.example", "https://other.example"
	namesBoth := func(text string) bool { return strings.Contains(text, old) && strings.Contains(text, other) }
	first := apitest.Start(t, map[string]string{"dev": "true", "issuer": old})
	admin := adminOf(t, first)
	backup := admin.Await(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	token := admin.Await(201, "POST", "/admin/v1/cluster/join-tokens", `{"suffrage":"nonvoter"}`).Field("token")
	var log sharedLog
	second := apitest.StartWith(t, map[string]string{
		"dev": "true", "issuer": other, "non-voter": "true", "join": first.URL, "join-token": token, "log-level": "warn", "write-timeout": "1m",
	}, func(cfg *server.Config) { cfg.Stderr = &log })
	if !namesBoth(log.String()) {
		t.Errorf("the log of the new node:\n%s", log.String())
	}
	follower := NewClient(t, second.URL, admin.Auth)
	assert.True(t, namesBoth(follower.Await(200, "GET", "/admin/v1/cluster/status", nil).Body), "the status of the new node")

	follower.Await(200, "POST", "/admin/v1/cluster/issuer", object{"issuer": other})
	testwait.Until(t, "a warning in the status of the first node", func() bool {
		return namesBoth(admin.Expect(200, "GET", "/admin/v1/cluster/status", nil).Body)
	})
	restored := follower.Await(200, "POST", "/admin/v1/cluster/snapshot", backup, "Content-Type", "application/octet-stream")
	assert.True(t, namesBoth(restored.Body), "the response to the restore: %s", restored.Body)
}
