package config_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/server/config"
)

func TestBadPlacementIsRefused(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]string{
		"region=EU West":             "not the name of a region",
		"leader-regions=eu,us_east":  "not the name of a region",
		"leader-regions=eu,us,eu":    "item 3",
		"raft-dead-voter-timeout=1s": "5s or more",
	} {
		flag, value, _ := strings.Cut(setting, "=")
		_, _, err := config.Load(config.Sources{Flags: map[string]string{flag: value}})
		assert.ErrorContains(t, err, want, setting)
	}
}
