package cli

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/admin"
)

func TestEntriesOfTheBinAreNamedByTheirOwnIDs(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	for _, description := range []string{"first", "second"} {
		e.run(0, "api", "create", "stock", "--description", description)
		e.run(0, "api", "delete", "stock", "--yes")
	}
	var list admin.DeletedRecordList
	require.NoError(t, json.Unmarshal([]byte(e.run(0, "bin", "list", "--output", "json").out), &list))
	bin := list.Items
	require.Len(t, bin, 2)

	e.run(0, "api", "undelete", "stock", "--entry", bin[0].Entry, "--yes")
	e.run(1, "bin", "purge", bin[1].Entry)
	e.run(0, "bin", "purge", bin[1].Entry, "--yes")

	assert.Contains(t, e.run(0, "api", "get", "stock").out, "first")
	assert.NotContains(t, e.run(0, "bin", "list").out, "stock")
}

func TestADeletionNamesWhatWillOpen(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	for _, name := range []string{"pay", "blog"} {
		e.run(0, "api", "create", name, "--context", "/v1", "--address", "https://"+name+".example/v1", "--backend", "https://"+name+".internal")
	}

	assert.Contains(t, e.run(0, "api", "delete", "pay", "--yes").text, "Once it is purged, they go to: blog")
}
