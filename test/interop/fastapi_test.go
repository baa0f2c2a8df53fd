package interop

import (
	"path/filepath"
	"testing"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestBrowserTriesFastAPI imports the document of a running FastAPI application, and calls each of its operations from the catalogue.
func TestBrowserTriesFastAPI(t *testing.T) {
	testsuite.Join(t, "browser-setups")
	requirePrograms(t, "node", "python3", "curl", chromium())
	requireNodeModules(t, "browser")
	dir := testsuite.InstallOnce(t, pip+"fastapi==0.173.0 pydantic==2.14.4 python-multipart==0.0.38 uvicorn==1.0.0")

	env := append(start(t).env(), "KEYRAFT_BIN="+testsuite.Keyraft(t), "KEYRAFT_PYTHON="+filepath.Join(dir, "env", "bin", "python"))
	runNode(t, "browser", env, "fastapi.mjs")
}
