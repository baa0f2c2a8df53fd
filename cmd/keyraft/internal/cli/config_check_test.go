package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestConfigCheckRefusesAFileThatCanFoundNoCluster(t *testing.T) {
	t.Parallel()
	const (
		sealed  = "seal: {key_file: /etc/keyraft/seal.key}\n"
		exposed = "api_addr: 10.0.0.1:9763\n"
		peers   = sealed + exposed + "join_secret_file: /etc/keyraft/join\npeers: "
	)

	for name, tt := range map[string]struct {
		settings  string
		hasNode   bool
		wantCode  int
		wantShown string
	}{
		"no sealing key":        {settings: "bootstrap: true\n", wantCode: 2, wantShown: "seal: names no source"},
		"plain HTTP":            {settings: exposed + sealed + "bootstrap: true\n", wantCode: 2, wantShown: "node.yaml:2: api_addr"},
		"the first peer":        {settings: peers + `["10.0.0.1:9763", "10.0.0.2:9763"]`, wantCode: 2, wantShown: "plain_http"},
		"another peer":          {settings: peers + `["10.0.0.2:9763", "10.0.0.1:9763"]`, wantShown: "ok: "},
		"a node that joins":     {settings: exposed + "join: 10.0.0.2:9763\njoin_token_file: /etc/keyraft/join\n", wantShown: "ok: "},
		"an existing cluster":   {settings: "bootstrap: true\n", hasNode: true, wantShown: "warning: no sealing key"},
		"all that one requires": {settings: exposed + sealed + "bootstrap: true\nplain_http: true\n", wantShown: "ok: "},
	} {
		dir := t.TempDir()
		file := filepath.Join(dir, "node.yaml")
		require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "data_dir: %q\n%s", dir, tt.settings), 0o600))
		if tt.hasNode {
			require.NoError(t, os.WriteFile(filepath.Join(dir, "node.json"), []byte("{}"), 0o600))
		}

		got := cliCall{args: []string{"config", "check", file}}.run(t)
		assert.Equal(t, tt.wantCode, got.code, "%s: %s", name, got.err)
		assert.Contains(t, got.out+got.err, tt.wantShown, name)
	}
}
