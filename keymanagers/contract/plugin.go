package contract

import (
	"crypto/sha256"
	"os"
	"testing"

	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/plugin"
	sdk "github.com/keyraft/keyraft/sdk/plugin"
)

// Main implements TestMain for a plug-in. When StartPlugin runs the test binary as a plug-in, Main calls
// serve, the plug-in's main function. Otherwise it runs the tests.
func Main(m *testing.M, serve func()) {
	if os.Getenv(sdk.HandshakeConfig().MagicCookieKey) != "" {
		serve()
		return
	}
	os.Exit(m.Run())
}

// StartPlugin runs the test binary as a connector plug-in called name, and returns the Vendor that creates
// its connectors. TestMain must call this package's Main. Connections must set their "plugin" setting to
// name.
func StartPlugin(t *testing.T, name string) keymanagers.Vendor {
	t.Helper()
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(file)
	host, errs := plugin.Load(t.Context(), []plugin.Program{{Name: name, Path: path, SHA256: sum[:]}})
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	t.Cleanup(host.Close)
	return host.Vendor()
}
