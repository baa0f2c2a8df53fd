package server

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestJoinAsksTheNextMemberOfAList(t *testing.T) {
	t.Parallel()
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"cluster_addr":"10.0.0.2:9764"}`)
	}))
	defer member.Close()
	found, err := askMembers(t.Context(), "http://127.0.0.1:1, "+member.URL, [32]byte{})
	require.NoError(t, err)
	assert.Equal(t, "10.0.0.2:9764", found.clusterAddr)
}
