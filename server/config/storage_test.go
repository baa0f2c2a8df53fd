package config

import (
	"strings"
	"testing"
)

// TestSettings checks that only --dev has no ballast by default, and that the watermarks have an order.
func TestSettings(t *testing.T) {
	for want, flags := range map[Bytes]map[string]string{
		256 << 20: {},
		0:         {"dev": "true"},
		1 << 20:   {"dev": "true", "storage-ballast": "1MiB"},
	} {
		if c, _, err := Load(Sources{Flags: flags}); err != nil || c.Storage.Ballast != want {
			t.Errorf("%v: ballast %s, want %s; %v", flags, c.Storage.Ballast, want, err)
		}
	}
	if _, _, err := Load(Sources{Flags: map[string]string{"storage-low-space": "1MiB"}}); err == nil || !strings.Contains(err.Error(), "lower full_space") {
		t.Errorf("a first watermark below the second: %v", err)
	}
}
