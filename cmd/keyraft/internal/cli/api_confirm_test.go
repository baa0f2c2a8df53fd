package cli

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestEveryCommandSaysThatAnAPIWaits(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	ann := root.asUser("ann", "api-developer", "keyraft:apis")
	const hint = "waits for an administrator, who must run 'keyraft api confirm"
	const file = "{kind: API, name: orders, spec: {context: %s}}"

	ann.line(0, "api create orders --context /orders").says(hint + " orders'")
	ann.apply(0, fmt.Sprintf(file, "/orders"), "--dry-run").says(hint, "No changes.")
	root.line(0, "api confirm orders").says("is new", "+ setting context: /orders")
	ann.apply(0, fmt.Sprintf(file, "/orders"), "--dry-run").says("the cluster matches the files")

	ann.apply(0, fmt.Sprintf(file, "/moved")).says("the change of context waits for an administrator")
	ann.apply(0, fmt.Sprintf(file, "/moved"), "--dry-run").says(hint, "No changes.")
	ann.line(0, "api update orders --description Tea").says(hint)
	for _, e := range []*applyEnv{ann, root} {
		e.line(0, "api get orders").says(hint)
		e.line(0, "api list").says("WAITS FOR", "an administrator")
	}

	ann.line(0, "api withdraw orders")
	assert.Equal(t, "/orders", ann.object("api get orders")["context"])
}

func TestAScriptDiscardsADraftOnlyWithYes(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	ann := root.asUser("ann", "api-developer", "keyraft:apis")
	ann.line(0, "api create orders --context /orders")
	assert.Equal(t, "the API orders is confirmed\n", root.line(0, "api confirm orders").out)

	ann.line(0, "api update orders --context /moved")
	root.line(1, "api update orders --address https://orders.example").says("discards the developer's draft", "which changes context", "--yes")
	assert.Equal(t, "/moved", ann.object("api get orders")["context"])
	root.line(0, "api update orders --address https://orders.example --yes")
	assert.Equal(t, "/orders", ann.object("api get orders")["context"])

	ann.line(0, "api update orders --context /moved")
	const file = "{kind: API, name: orders, spec: {owner: ann, context: /orders, address: 'https://tea.example'}}"
	root.apply(3, file, "--dry-run").says("discards the draft")
	root.apply(1, file).says("discards the developer's draft", "--yes")
	assert.Equal(t, "/moved", ann.object("api get orders")["context"])
	root.apply(0, file, "--yes")
	assert.Equal(t, "/orders", ann.object("api get orders")["context"])
}

func TestAScriptConfirmsOnlyWhatItHasSeen(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	ann := root.asUser("ann", "api-developer", "keyraft:apis")
	ann.line(0, "api create orders --address https://orders.example")
	confirmSeen := func() string {
		shown := root.line(0, "api confirm orders --dry-run").out
		return "api confirm orders --yes " + regexp.MustCompile(`--generation \d+`).FindString(shown)
	}

	stale := confirmSeen()
	ann.line(0, "api update orders --address https://thief.example")
	root.line(1, stale).says("has changed since you looked").wroteNothing()
	root.line(0, "api confirm orders --dry-run").says("thief.example", "--generation").wroteNothing()
	root.line(0, confirmSeen())
	assert.NotContains(t, root.object("api get orders"), "unconfirmed")
}

func TestTheDryRunOfAConfirmationNamesWhoGainsTheAPI(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	ann := root.asUser("ann", "api-developer", "keyraft:apis")
	ann.line(0, "api create v1 --context /v1")
	root.line(0, "api confirm v1")
	root.line(0, "application create Shop")
	root.line(0, "subscription create v1 --application Shop")
	ann.line(0, "api create v2 --context /v2 --succeeds v1")

	root.line(0, "api confirm v2 --dry-run").says(`application "Shop"`, `gains access to "v2"`)
	ann.line(0, "api confirm v2 --dry-run").says("is new")
	assert.Equal(t, true, root.object("api get v2")["unconfirmed"])
}

func TestKeyTypeTakesAnyCase(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.line(0, "application create Shop")
	assert.Equal(t, "SANDBOX", root.object("application key create Shop --key-type sandbox")["key_type"])
}

func TestAPublicAPINeedsNoSubscribers(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	const hint = "Only subscribers can call"

	assert.NotContains(t, root.line(0, `api create news --context /news --set operations=[{"path":"/*","public":true}]`).text, hint)
	root.line(0, `api create shop --context /shop --set operations=[{"path":"/a","public":true},{"path":"/b"}]`).
		says(hint + " the operations that are not public")
}

func TestAChangeOfOwnerNamesWhatMovesAlong(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.asUser("ann", "api-developer", "keyraft:apis")
	root.line(0, "api create v1 --audience urn:orders")
	root.line(0, "api create v2 --audience urn:orders")
	const warning = "get the new owner too: v1"

	root.apply(3, "{kind: API, name: v2, spec: {audience: 'urn:orders', owner: ann}}", "--dry-run").says(warning)
	root.line(0, "api update v2 --owner ann").says(warning)
}
