package config_test

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/server/config"
)

func TestANewClusterDoesNotStartUnsafely(t *testing.T) {
	t.Parallel()
	type flags = map[string]string
	exposed := func(more flags) flags {
		all := flags{"api-addr": "0.0.0.0:9763", "api-advertise-addr": "node1:9763"}
		maps.Copy(all, more)
		return all
	}

	for name, test := range map[string]struct {
		flags flags
		want  string // a setting that the refusal names
	}{
		"no sealing key":         {flags{}, "seal.key_in_data_dir"},
		"a key from outside":     {flags{"seal-key-env": "KEY"}, ""},
		"a key in the folder":    {flags{"seal-key-in-data-dir": "true"}, ""},
		"plain HTTP":             {exposed(flags{"seal-key-env": "KEY"}), "plain_http"},
		"plain HTTP, as meant":   {exposed(flags{"seal-key-env": "KEY", "plain-http": "true"}), ""},
		"behind a trusted proxy": {exposed(flags{"seal-key-env": "KEY", "proxy-trusted": "10.0.0.0/8"}), ""},
		"development":            {exposed(flags{"dev": "true"}), ""},
	} {
		c, _, err := config.Load(config.Sources{Flags: test.flags})
		require.NoError(t, err, "%s: a node of an existing cluster starts", name)
		if test.want == "" {
			assert.NoError(t, c.CheckFounding(), name)
		} else {
			assert.ErrorContains(t, c.CheckFounding(), test.want, name)
		}
	}
}
