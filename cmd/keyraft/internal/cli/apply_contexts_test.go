package cli

import "testing"

func TestAnAPIThatFreesAContextGoesFirst(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	const owner = "{kind: Owner, name: shop}"
	at := func(name, context string) string {
		return "{kind: API, name: " + name + ", spec: {context: " + context + "}}"
	}
	root.apply(0, joinDocuments(owner, at("sa", "/sa"), at("sb", "/sb")))

	moved := joinDocuments(owner, at("new", "/sa"), at("sa", "/sb"), at("sb", "/sc"))
	root.apply(0, moved, "--yes")
	root.apply(0, moved).says("the cluster matches the files")

	swapped := joinDocuments(owner, at("new", "/sa"), at("sa", "/sc"), at("sb", "/sb"))
	root.apply(2, swapped, "--yes").says(`do it in two runs: first move "sa" to a free context`)
	renamed := joinDocuments(owner, at("newer", "/sa"), at("sa", "/sb"), at("sb", "/sc"))
	root.apply(2, renamed, "--prune", "--yes").says(`do it in two runs: first delete or disable "new"`)
	root.apply(2, joinDocuments(moved, at("other", "/sc"))).says("choose another context")

	root.Expect(200, "PATCH", "/admin/v1/apis/new", `{"enabled":false}`)
	root.apply(0, renamed, "--prune", "--yes")
}
