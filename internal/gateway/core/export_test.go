package core

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// UseShortTimeouts makes the gateway detect an unresponsive node sooner.
func (c *Config) UseShortTimeouts() {
	c.pace = probeTiming{50 * time.Millisecond, 400 * time.Millisecond}
}

// Sweep removes expired entries, as the syncer does once a minute.
func (g *Gateway) Sweep() { g.sweepExpired() }

// AssumeRecorded lets a test see what a copy of a cache file holds, without any contact with a node.
func (g *Gateway) AssumeRecorded() { g.setAdmission(admitted) }

// Skew returns the allowance for clocks that differ.
func (g *Gateway) Skew() time.Duration { return g.cfg.Skew }

// ForgetCacheReader makes a cache file look like one of a release that does not name its reader, and drops its tail.
func ForgetCacheReader(t *testing.T, path string) {
	t.Helper()
	file, err := os.ReadFile(path)
	require.NoError(t, err)

	front := len(cacheMagic) + markSize
	tail := int(binary.BigEndian.Uint64(file[len(cacheMagic):]))
	content := bytes.Replace(file[front:len(file)-tail-sha256.Size], []byte(`"reader":`), []byte(`"unread":`), 1)
	require.NoError(t, os.WriteFile(path, appendCacheSum(append(appendMark([]byte(cacheMagic), 0), content...)), 0o600))
}
