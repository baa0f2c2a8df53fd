package e2e

import (
	"bytes"
	"encoding/base64"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// TestNoSecretIsWritten checks that no log or file contains a plaintext secret, token or key, except
// files meant for them (I6). It uses real secrets and decoys that only careless logging would reveal.
func TestNoSecretIsWritten(t *testing.T) {
	t.Parallel()

	w := newTestEnv(t)
	w.dev = false // --dev prints secrets on purpose
	_, nodes := w.startCluster(nil)
	planted := map[string]string{
		"admin token": w.admin, "client secret": w.client.Secret, "gateway credential": w.gateway, "gossip key": w.gossip,
	}

	for _, name := range []string{"a\x1b[2J\nlevel=ERROR msg=forged", "a\u202e level=ERROR msg=forged"} {
		_, err := nodes[0].CreateClient(w.stepContext(), map[string]any{"client_name": name})
		assert.Equal(t, http.StatusBadRequest, proc.StatusOf(err), "a name %q: %v, want 400", name, err)
	}

	opaque := must(nodes[0].CreateClient(w.stepContext(), map[string]any{
		"access_token_format": "opaque", "client_name": "a level=ERROR msg=forged",
	}))(t)
	planted["secret of another client"] = opaque.Secret
	planted["rotated secret"] = mustWrite(w, nodes[1], admin.RotateClientSecret(opaque.ID, admin.RotateSecretRequest{})).ClientSecret

	for i, n := range nodes {
		planted["join token that "+n.name+" made"] = must(n.JoinToken(w.stepContext(), "voter", "10m"))(t)
		planted["JWT of "+n.name] = must(n.IssueToken(w.stepContext(), w.client, ""))(t)
		planted["opaque token of "+n.name] = must(n.IssueToken(w.stepContext(), opaque, ""))(t)
		for j, flag := range n.first {
			if flag == "--join-token" {
				planted["join token of "+n.name] = n.first[j+1]
			}
		}
		must(nodes[(i+1)%3].RevokeTarget(w.stepContext(), map[string]any{"token": planted["JWT of "+n.name]}, 0))(t)
		require.NoError(t, n.RevokeOwn(w.stepContext(), opaque, planted["opaque token of "+n.name]))
	}

	g := w.startGateway("gw1", nodes, "--cache-file", filepath.Join(w.dir, "gateway.cache"))
	g.assertResult(t, planted["JWT of n1"], http.StatusUnauthorized, "revoked")
	g.assertResult(t, planted["opaque token of n2"], http.StatusUnauthorized, "inactive")
	w.sendMisplacedSecrets(nodes[0], g, planted)

	got := w.cli(nodes[0], "", "operator", "snapshot", "save", filepath.Join(w.dir, "cluster.snap"))
	assert.Zero(t, got.code, "snapshot: %s", got.err)

	for _, n := range nodes[:2] {
		if code := n.proc.Terminate(testwait.Patience); code != 0 {
			t.Errorf("%s: exit code %d", n.name, code) // flushed; the third is killed without a flush
		}
	}
	nodes[2].kill()
	g.proc.Terminate(testwait.Patience)

	for name, text := range sealKeys(t, nodes) {
		planted[name] = text
	}
	w.assertNoSecretsInFiles(opaque.ID, planted, map[string]bool{"seal.key": true, "admin.token": true, "gw1.credential": true})
	for _, n := range nodes {
		for _, forgery := range []string{"\x1b", "\u202e", "\nlevel=ERROR msg=forged"} {
			assert.NotContains(t, n.proc.ReadLog(), forgery, "a client's name forges the log of %s", n.name)
		}
	}
}

// sendMisplacedSecrets sends secrets where they do not belong.
func (w *testEnv) sendMisplacedSecrets(n *node, g *gatewayProcess, planted map[string]string) {
	w.t.Helper()
	secret := func(name string) string {
		planted[name] = "planted-" + strings.ReplaceAll(name, " ", "-") + "-5f8ZxQ"
		return planted[name]
	}

	for _, r := range []struct {
		method, url, body string
		header            map[string]string
	}{
		{"POST", n.Base + "/oauth2/token",
			url.Values{"grant_type": {"client_credentials"}, "client_id": {w.client.ID}, "client_secret": {secret("wrong secret")}}.Encode(), nil},
		{"POST", n.Base + "/oauth2/token",
			url.Values{"grant_type": {"password"}, "username": {"u"}, "password": {secret("password")}}.Encode(), nil},
		{"POST", n.Base + "/oauth2/token", url.Values{"grant_type": {"authorization_code"}, "code": {secret("code")}}.Encode(), nil},
		{"POST", n.Base + "/oauth2/token",
			url.Values{
				"client_assertion": {secret("assertion")}, "client_assertion_type": {"urn:ietf:params:oauth:client-assertion-type:jwt-bearer"},
				"grant_type": {"client_credentials"},
			}.Encode(), nil},
		{"POST", n.Base + "/oauth2/introspect", url.Values{"token": {secret("unknown token")}}.Encode(),
			map[string]string{"Authorization": "Bearer " + w.admin}},
		{"GET", n.Base + "/admin/v1/clients", "", map[string]string{"Authorization": "Bearer " + secret("wrong admin token")}},
		{"GET", n.Base + "/admin/v1/clients", "",
			map[string]string{"Authorization": "Basic " + secret("wrong scheme"), "Cookie": "session=" + secret("cookie")}},
		{"GET", n.Base + "/oauth2/token?client_secret=" + secret("secret in the query"), "", nil},
		{"GET", n.Base + "/nowhere/" + secret("secret in the path"), "", nil},
		{"GET", n.Base + "/gateway/v1/revocations?since=0", "", map[string]string{"Authorization": "Bearer " + secret("wrong credential")}},
		{"GET", g.Base + "/validate", "", map[string]string{
			"Authorization": "Bearer " + secret("nonsense at the gateway"), "DPoP": secret("proof"),
		}},
		{"GET", n.Base + "/livez", "", map[string]string{"User-Agent": strings.Repeat("A", 8000) + "\u202e"}},
	} {
		req, err := http.NewRequestWithContext(w.stepContext(), r.method, r.url, strings.NewReader(r.body))
		require.NoError(w.t, err)
		if r.method == http.MethodPost {
			req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		}
		for name, value := range r.header {
			req.Header.Set(name, value)
		}

		resp, err := w.http.Do(req)
		require.NoError(w.t, err, "%s %s", r.method, r.url)
		body := readAll(w.t, resp.Body)
		_ = resp.Body.Close() // only read

		assert.Less(w.t, resp.StatusCode, 500, "%s %.60s", r.method, r.url)
		for name, text := range planted {
			if strings.Contains(body, text) && !strings.Contains(r.url, text) {
				w.t.Errorf("the answer to %s %.60s holds the %s", r.method, r.url, name)
			}
		}
	}
}

// sealKeys reads the sealing keys that the nodes keep: as text and as bytes.
func sealKeys(t *testing.T, nodes []*node) map[string]string {
	t.Helper()
	keys := map[string]string{}
	for _, n := range nodes {
		raw, err := os.ReadFile(filepath.Join(n.dir, "seal.key"))
		require.NoError(t, err)
		for line := range strings.Lines(string(raw)) {
			if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
				keys["sealing key of "+n.name] = line
			}
		}
		assert.NotEmpty(t, keys["sealing key of "+n.name], "%s has no sealing key in its file", n.name)
	}
	return keys
}

// assertNoSecretsInFiles searches the test's files, except those in meant, for each secret in text and
// decoded form. Files with secrets must be readable only by their owner. open is a control value that the
// search must find.
func (w *testEnv) assertNoSecretsInFiles(open string, planted map[string]string, meant map[string]bool) {
	w.t.Helper()

	forms := map[string][]byte{}
	for name, text := range planted {
		require.GreaterOrEqual(w.t, len(text), 16, "the %s is too short to be searched for", name)
		forms[name] = []byte(text)
		for _, e := range []*base64.Encoding{base64.RawURLEncoding, base64.StdEncoding} {
			if raw, err := e.DecodeString(text); err == nil {
				forms[name+" (its bytes)"] = raw
			}
		}
	}

	files, visible := 0, 0
	err := filepath.WalkDir(w.dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}

		info, err := d.Info()
		if err != nil {
			return err
		}
		if meant[d.Name()] {
			if info.Mode().Perm()&0o077 != 0 {
				w.t.Errorf("%s has mode %v", d.Name(), info.Mode())
			}
			return nil
		}

		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}

		files++
		visible += bytes.Count(data, []byte(open))
		for name, text := range forms {
			if at := bytes.Index(data, text); at >= 0 {
				w.t.Errorf("I6: %s holds the %s at byte %d: %q", strings.TrimPrefix(path, w.dir), name, at, bytesBefore(data, at))
			}
		}
		return nil
	})

	require.NoError(w.t, err)
	w.t.Logf("%d secrets in %d forms looked for in %d files", len(planted), len(forms), files)
	assert.GreaterOrEqual(w.t, files, 15)
	assert.GreaterOrEqual(w.t, visible, 3)
}

func bytesBefore(data []byte, at int) []byte { return data[max(0, at-40):at] }
