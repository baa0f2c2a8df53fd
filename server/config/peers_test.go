package config

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestPeersAreValidated(t *testing.T) {
	for want, flags := range map[string]map[string]string{
		"is not the host:port of a node":   {"peers": "https://a:1", "join-secret-file": "f"},
		"is set together with bootstrap":   {"peers": "a:1", "join-secret-file": "f", "bootstrap": "true"},
		"is missing although peers is set": {"peers": "a:1"},
		"is set without a sealing key":     {"peers": "a:1", "join-secret-file": "f"},
		"is on at the first peer": {
			"peers": "a:1", "join-secret-file": "f", "seal-key-file": "k", "api-advertise-addr": "a:1", "non-voter": "true",
		},
	} {
		_, _, err := Load(Sources{Flags: flags})
		assert.ErrorContains(t, err, want, "%v", flags)
	}
}
