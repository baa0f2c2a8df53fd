package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestTrustedIssuerFlagsSetFields checks the request of each command. A new key source replaces the previous source.
func TestTrustedIssuerFlagsSetFields(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	jwks, pem, junk := filepath.Join(dir, "jwks"), filepath.Join(dir, "pem"), filepath.Join(dir, "junk")
	for file, text := range map[string]string{jwks: `{"keys":[]}`, pem: "-----BEGIN", junk: "x"} {
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	}
	const at = "/admin/v1/trusted-issuers/~aHR0cHM6Ly9pZHAuZXhhbXBsZQ"

	for _, tt := range []struct {
		name  string
		args  []string
		code  int
		asked string // method and path; "": nothing
		sends string
		says  string
	}{
		{"create", []string{
			"create", "https://idp.example", "--jwks-file", jwks, "--map-to-user", "--scope", "read,write",
			"--claim", "dept=department", "--max-lifetime", "10m",
		}, 0, "POST /admin/v1/trusted-issuers",
			`{"name":"https://idp.example","jwks":{"keys":[]},"map_to_user":true,"scopes":["read","write"],"claim_mapping":[{"remote":"dept","local":"department"}],"max_lifetime":"10m"}`, ""},
		{"a private cluster", []string{"create", "east", "--issuer", "https://idp.example", "--ca-file", pem, "--bearer-token-file", junk},
			0, "POST /admin/v1/trusted-issuers", `{"name":"east","issuer":"https://idp.example","ca_certificates":"-----BEGIN","bearer_token":"x"}`, ""},
		{"disable", []string{"update", "https://idp.example", "--enabled=false"}, 0, "PATCH " + at, `{"enabled":false}`, ""},
		{"other keys", []string{"update", "https://idp.example", "--pem-file", pem}, 0, "PATCH " + at, `{"pem":"-----BEGIN","jwks":null,"jwks_uri":null,"certificates":null,"metadata":null}`, ""},
		{"keys at a URL", []string{"update", "https://idp.example", "--jwks-uri", "https://idp.example/jwks"},
			0, "PATCH " + at, `{"jwks_uri":"https://idp.example/jwks","jwks":null,"pem":null,"certificates":null,"metadata":null}`, ""},
		{"SAML", []string{"create", "https://idp.example", "--kind", "saml", "--metadata", junk, "--role", "a=b"},
			0, "POST /admin/v1/trusted-issuers",
			`{"name":"https://idp.example","kind":"saml","metadata":"x","role_mapping":[{"remote":"a","local":"b"}]}`, ""},
		{"SAML metadata at a URL", []string{"create", "https://idp.example", "--kind", "saml", "--metadata", "https://idp.example/m"},
			0, "POST /admin/v1/trusted-issuers",
			`{"name":"https://idp.example","kind":"saml","metadata":"https://idp.example/m"}`, ""},
		{"conditions", []string{
			"create", "https://idp.example", "--jwks-uri", "https://idp.example/jwks", "--bound-claim",
			"sub=repo:a/b:ref:x,y", "--bound-claim", "team=a", "--bound-claim", "team=b=c",
		}, 0, "POST /admin/v1/trusted-issuers",
			`{"name":"https://idp.example","jwks_uri":"https://idp.example/jwks","bound_claims":{"sub":["repo:a/b:ref:x,y"],"team":["a","b=c"]}}`, ""},
		{"other conditions", []string{"update", "https://idp.example", "--bound-claim", "sub=x", "--bound-claim", "team="},
			0, "PATCH " + at, `{"bound_claims":{"sub":["x"],"team":null}}`, ""},
		{"workloads", []string{
			"create", "https://idp.example", "--client-id", "jobs", "--one-time", "--client-rule", "a:b:sub=repo:x",
			"--client-rule", "c:team=1", "--client-rule", "a:b:ref=main",
		}, 0, "POST /admin/v1/trusted-issuers",
			`{"name":"https://idp.example","client_id":"jobs","one_time":true,"client_mapping":[{"client_id":"a:b","bound_claims":{"sub":["repo:x"],"ref":["main"]}},{"client_id":"c","bound_claims":{"team":["1"]}}]}`, ""},
		{"no rules", []string{"update", "https://idp.example", "--replace-client-rule", ""}, 0, "PATCH " + at, `{"client_mapping":[]}`, ""},
		{"a rule without a client", []string{"create", "https://idp.example", "--client-rule", "sub=x"}, 2, "", "", "CLIENT:NAME=VALUE"},
		{"half a condition", []string{"create", "https://idp.example", "--bound-claim", "sub"}, 2, "", "", "NAME=VALUE"},
		{"two ways", []string{"create", "https://idp.example", "--jwks-file", jwks, "--pem-file", pem}, 2, "", "", "one of --jwks-uri"},
		{"no JSON", []string{"create", "https://idp.example", "--jwks-file", junk}, 2, "", "", "holds no JSON"},
		{"no file", []string{"create", "https://idp.example", "--pem-file", filepath.Join(dir, "none")}, 2, "", "", "--pem-file"},
		{"half a claim", []string{"create", "https://idp.example", "--claim", "dept"}, 2, "", "", "REMOTE=LOCAL"},
		{"nothing to change", []string{"update", "https://idp.example"}, 2, "", "", "nothing to change"},
		{"delete", []string{"delete", "https://idp.example", "--yes"}, 0, "DELETE " + at, "", ""},
		{"assign", []string{"assign", "https://idp.example", "job"}, 0, "POST " + at + "/subjects", `{"subject":"job"}`, ""},
		{"get", []string{"get", "https://idp.example"}, 0, "GET " + at, "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			one := []fakeResponse{{200, `{"issuer":"https://idp.example","enabled":true}`, nil}}
			n := newFakeNode(t, map[string][]fakeResponse{
				"POST /admin/v1/trusted-issuers": one, "POST " + at + "/subjects": one, "PATCH " + at: one,
				"GET " + at: one, "DELETE " + at: {{204, "", nil}},
			})

			got := n.runCLI(t, cliCall{args: append([]string{"trusted-issuer"}, tt.args...)})
			require.Equal(t, tt.code, got.code, "exit code %d, want %d with %q:\n%s", got.code, tt.code, tt.says, got.err)
			require.Contains(t, got.err, tt.says, "exit code %d, want %d with %q", got.code, tt.code, tt.says)

			requests := n.requestsAfterLookups()
			if tt.asked == "" {
				assert.Empty(t, requests)
				return
			}
			require.Len(t, requests, 1)
			require.Equal(t, tt.asked, requests[0].Method+" "+requests[0].Target)
			if tt.sends == "" {
				return
			}
			assert.JSONEq(t, tt.sends, requests[0].Body)
		})
	}
}
