package apiimport

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/match"
)

func TestANewVersionKeepsWhatWasRestrictedByHand(t *testing.T) {
	t.Parallel()
	type rules = []match.Operation
	needs := func(method, path, scope string) match.Operation {
		return match.Operation{Method: method, Path: path, Scopes: []string{scope}}
	}
	closed := func(method, path string) match.Operation {
		return match.Operation{Method: method, Path: path, Closed: true}
	}
	get, remove := needs("GET", "/{id}", "read"), needs("DELETE", "/{id}", "write")
	public := match.Operation{Method: "GET", Path: "/{id}", Public: true}

	for name, c := range map[string]struct{ imported, stored, document, want rules }{
		"closed": {
			rules{get, remove}, rules{get, closed("DELETE", "/{x}")}, rules{get, remove}, rules{get, closed("DELETE", "/{id}")},
		},
		"deleted": {rules{get, remove}, rules{get}, rules{get, remove}, rules{get}},
		"guarded": {rules{public}, rules{get}, rules{public}, rules{get}},
		"opened":  {rules{get}, rules{public}, rules{get}, rules{get}},
		"changed in the document": {
			rules{get}, rules{needs("GET", "/{id}", "own")}, rules{needs("GET", "/{id}", "new")}, rules{needs("GET", "/{id}", "new")},
		},
		"closed by the old import": {rules{closed("DELETE", "/{id}")}, rules{closed("DELETE", "/{id}")}, rules{remove}, rules{remove}},
		"closed for every path":    {nil, rules{get, closed("", "/*")}, rules{get, remove}, rules{get, remove}},
		"closed below a path": {
			nil, rules{closed("", "/admin/*"), needs("GET", "/admin/ping", "read")},
			rules{needs("GET", "/admin/ping", "read"), needs("GET", "/admin/users", "read")},
			rules{needs("GET", "/admin/ping", "read"), closed("GET", "/admin/users"), closed("", "/admin/*")},
		},
	} {
		earlier := &EarlierVersion{Operations: c.stored, Baseline: Merge(Import{Document: Definition{Operations: c.imported}}).Baseline}
		got := Merge(Import{Document: Definition{Operations: c.document}, Overwrite: true, Earlier: earlier})
		assert.Equal(t, c.want, got.Operations, name)
	}
}

func TestListReopenedNamesWhatAWiderOperationOpens(t *testing.T) {
	t.Parallel()
	earlier := []match.Operation{{Path: "/*"}, {Method: "DELETE", Path: "/{id}", Closed: true}}

	assert.Equal(t, []string{"DELETE /{id}"}, ListReopened(earlier, earlier[:1]))
	assert.Equal(t, []string{"DELETE /{id}"}, ListReopened(earlier, nil), "an API without operations allows every path")
	assert.Empty(t, ListReopened(earlier, earlier))
	assert.Empty(t, ListReopened(earlier, []match.Operation{{Method: "GET", Path: "/*"}}))
}
