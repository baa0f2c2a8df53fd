package api

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

func TestAJobAppliesFilesWithoutAStoredSecret(t *testing.T) {
	t.Parallel()
	s, key := newFixture(t), testproof.New(t)
	page, err := os.ReadFile("../../docs/operate/apply-in-ci.md")
	require.NoError(t, err)
	trust := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(string(page))[1]
	s.expectCLI(0, "apply", "-f", s.writeFile(trust+"  jwks: "+string(key.JWKS(t, "k1"))+"\n"))

	repositoryID := "123456789"
	ask := func(status int, event, scope string) *Client {
		jwt := signAsOthersDo(t, key, object{
			"iss": "https://token.actions.githubusercontent.com", "sub": "repo:acme/config", "aud": s.issuer,
			"repository": "acme/config", "repository_id": repositoryID, "ref": "refs/heads/main", "event_name": event,
		})
		form := newForm("grant_type", "client_credentials", "scope", scope, "client_assertion", jwt,
			"client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
		token, _ := s.As("").Await(status, "POST", "/oauth2/token", form).JSON["access_token"].(string)
		return s.As("Bearer " + token)
	}
	files := s.writeFile(strings.Join([]string{
		"{kind: Owner, name: git}", "{kind: Role, name: auditor}", "{kind: API, name: stock}", "{kind: Client, name: till}",
		"{kind: Application, name: Shop}", "{kind: Subscription, spec: {api: stock, application: Shop}}",
	}, "\n---\n"))

	ask(400, "pull_request", "keyraft:admin")
	review := ask(200, "pull_request", "keyraft:read")
	assert.Contains(t, review.expectCLI(3, "apply", "-f", files, "--dry-run"), "5 to create")
	review.expectCLI(1, "apply", "-f", files, "--yes")

	ask(200, "push", "keyraft:admin").expectCLI(0, "apply", "-f", files, "--yes")
	assert.Equal(t, "No changes: the cluster matches the files.\n", review.expectCLI(0, "apply", "-f", files, "--dry-run"))

	repositoryID = "987654321" // somebody else has taken the name
	ask(401, "push", "keyraft:admin")
}

func TestAKeyManagerForAJobsIssuerListsTheJobAndItsCallsSayWhy(t *testing.T) {
	t.Parallel()
	s, ci := newFixture(t), testpeer.NewIssuer(t, "ci", "ci_.+")
	s.createMachine("job", object{"scope": "keyraft:admin"})
	s.create("trusted-issuers", object{
		"name": "builds", "issuer": ci.URL, "client_id": "job", "jwks_uri": ci.URL + "/jwks", "bound_claims": object{"repository": "acme"},
	})
	ask := func(status int) Response {
		jwt := ci.Token("k1", object{"sub": "repo:acme", "aud": s.issuer, "repository": "acme"})
		return s.As("").Await(status, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "scope", "keyraft:admin",
			"client_assertion", jwt, "client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"))
	}
	listReasons := func(method, target string, body any) (reasons []string) {
		for _, c := range s.tryWrite(method, target, body).Confirmations {
			reasons = append(reasons, c.Reason+" "+c.Name+" "+c.About)
		}
		return reasons
	}
	job := s.As("Bearer " + ask(200).Field("access_token"))

	manager := ci.KeyManager(object{"order": 1, "kind": "reference", "value": "ci_"})
	assert.Equal(t, []string{"issuer_tokens_end builds job"}, listReasons("POST", "/admin/v1/key-managers", manager))
	s.create("key-managers", manager)
	const cause = "revoked when the key manager ci, which has the issuer of its JWT, was added"
	assert.Contains(t, job.Expect(401, "GET", "/admin/v1/apis", nil).Body, cause)
	assert.Contains(t, job.Expect(401, "POST", "/admin/v1/apis?dry_run=true", object{"name": "stock"}).Body, cause)
	s.As("Bearer "+ask(200).Field("access_token")).Expect(200, "GET", "/admin/v1/apis", nil)

	introspects := object{"self_validate_jwt": false}
	assert.Contains(t, listReasons("PATCH", "/admin/v1/key-managers/ci", introspects), "issuer_is_managed builds ci")
	s.Await(200, "PATCH", "/admin/v1/key-managers/ci", introspects)
	assert.Contains(t, ask(401).Body, "its issuer is also the key manager ci")
}
