package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
)

// describeShops returns a folder that is large enough for its steps to run together.
func describeShops(more ...string) string {
	documents := append([]string{ownerA}, more...)
	for i := 10; i < 30; i++ {
		documents = append(documents, fmt.Sprintf("{kind: Scope, name: s%d}", i), fmt.Sprintf("{kind: Application, name: app%d}", i),
			fmt.Sprintf("{kind: API, name: api%d, spec: {context: /%[1]d, operations: [{path: /*, scopes: [s%[1]d]}]}}", i),
			fmt.Sprintf("{kind: Client, name: c%d}", i),
			fmt.Sprintf("{kind: Subscription, spec: {api: api10, client_id: c%d}}", i),
			fmt.Sprintf("{kind: Subscription, spec: {api: api%d, application: app10}}", i))
	}
	return joinDocuments(documents...)
}

func TestALargeFolderIsReportedInTheOrderOfItsPlan(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	var planned, done []string
	for line := range strings.Lines(e.apply(0, describeShops()).out) {
		if title, ok := strings.CutPrefix(line, "Create "); ok {
			planned = append(planned, title)
		} else if title, ok := strings.CutPrefix(line, "done: create "); ok {
			done = append(done, title)
		}
	}
	assert.Len(t, planned, 120)
	assert.Equal(t, planned, done)

	e.apply(0, describeShops()).says("the cluster matches the files").wroteNothing()
	e.apply(0, ownerA, "--prune", "--yes").says("Applied 120 of 120")
}

func TestALargeFolderBlamesTheLaterOfTwoObjects(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	got := e.apply(2, describeShops("{kind: API, name: api99, spec: {context: /29}}")).says(`cannot create API "api99"`).wroteNothing()
	assert.Equal(t, 1, strings.Count(got.text, "\n"), got.text)
}

func TestALargeFolderIsFinishedAfterAFailure(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	e.interfere("POST /admin/v1/apis", func() bool { return true })
	left := strings.Count(e.apply(1, describeShops()).says(`not done: create client "c10"`).out, "not done: ")
	e.apply(0, describeShops()).says(fmt.Sprintf("Applied %d of %[1]d", left))
}

func TestAFolderWithOneObjectTooManyIsRefusedUnwritten(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	documents := []string{ownerA}
	for i := range state.MaxOwnerships + 1 {
		documents = append(documents, fmt.Sprintf("{kind: Role, name: r%d}", i))
	}
	e.apply(2, joinDocuments(documents...)).says(`role "r100000" is one too many`).wroteNothing()
}

func TestPruningDeletesVersionsWhateverTheirNames(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	e.apply(0, joinDocuments(ownerA, "{kind: API, name: shop-v9}", "{kind: API, name: shop-v10, spec: {succeeds: shop-v9}}"), "--yes")
	e.apply(0, ownerA, "--prune", "--yes").says("Applied 2 of 2")
}

func TestAnIssuersInlineMetadataNeedsNoAdvice(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	corp := testsaml.New(t, "https://corp.example")
	folder := joinDocuments(ownerA, "{kind: Client, name: wiki}", apitest.ToJSON(map[string]any{
		"kind": "TrustedIssuer", "name": corp.ID,
		"spec": map[string]any{"kind": "saml", "metadata": corp.MetadataAsIDP(t), "clients": []string{"wiki"}},
	}))
	assert.NotContains(t, e.apply(0, folder).text, "write it that way")
	assert.NotContains(t, e.apply(0, folder).says("the cluster matches the files").wroteNothing().text, "write it that way")
}

func TestALargeFolderIsComparedWithLists(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	e.apply(0, describeShops())

	e.interfere("GET /admin/v1/clients/c10", func() bool {
		t.Error("an unchanged client was read by itself")
		return false
	})
	e.apply(0, describeShops()).says("the cluster matches the files").wroteNothing()

	e.run(0, "client", "create", "--id", "stranger", "--secret-out", filepath.Join(t.TempDir(), "secret"))
	e.run(0, "subscription", "create", "api11", "--client-id", "stranger")
	e.run(0, "client", "update", "c11", "--name", "By hand")
	changed := strings.Replace(describeShops(), "name: app12}", "name: app12, spec: {description: New}}", 1)
	changed = strings.Replace(changed, "client_id: c13}", "client_id: c13, state: blocked}", 1)
	e.apply(0, changed, "--yes").says(`Update client "c11"`).says(`Update application "app12"`).says("Applied 3 of 3").
		says(`client "stranger" may call it too`)
	e.apply(0, changed).says("No changes").wroteNothing()
}
