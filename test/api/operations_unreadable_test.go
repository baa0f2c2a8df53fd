package api

import (
	"context"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// spoilRow appends to a row in the data folder of a stopped node.
func spoilRow(t *testing.T, dir, table string, tail []byte, parts ...string) {
	t.Helper()
	db, err := storage.Open(filepath.Join(dir, "state", "db-000001"), storage.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()

	w := db.NewBatch()
	defer w.Close()
	for _, candidate := range state.Tables() {
		if candidate.Name == table {
			key := storage.Key(candidate.Number, parts...)
			value, err := db.Get(key)
			require.NoError(t, err)
			w.Set(key, append(value, tail...))
		}
	}
	require.NoError(t, w.Commit())
}

func countUnreadable(admin *apitest.Client) string {
	_, rest, _ := strings.Cut(admin.Expect(200, "GET", "/metrics", nil).Body, "\nkeyraft_unreadable_rows_total ")
	count, _, _ := strings.Cut(rest, "\n")
	return count
}

func TestAnUnreadableRowFailsItsRequestAndNoOther(t *testing.T) {
	t.Parallel()
	flags := map[string]string{"dev": "true", "data-dir": t.TempDir()}
	var token string
	secrets := map[string]string{}
	t.Run("before", func(t *testing.T) {
		n := apitest.Start(t, flags)
		token = n.AdminToken()
		for _, name := range []string{"cut", "newer", "sound"} {
			n.Admin(t).Await(201, "POST", "/admin/v1/apis", object{"name": name})
			client := object{"client_id": name, "grant_types": []string{"client_credentials"}}
			secrets[name] = n.Admin(t).Await(201, "POST", "/admin/v1/clients", client).Field("client_secret")
		}
		require.Equal(t, "0", countUnreadable(n.Admin(t)))
	})

	unknownField := protowire.AppendVarint(protowire.AppendTag(nil, 999, protowire.VarintType), 1)
	spoilRow(t, flags["data-dir"], "api", []byte{0x80}, "default", "cut")
	spoilRow(t, flags["data-dir"], "api", unknownField, "default", "newer")
	spoilRow(t, flags["data-dir"], "client", unknownField, "default", "newer")
	n := apitest.Start(t, flags)
	admin := apitest.NewClient(t, n.URL, "Bearer "+token)
	admin.Await(200, "GET", "/admin/v1/apis/sound", nil)

	for _, name := range []string{"cut", "newer"} {
		admin.Expect(500, "GET", "/admin/v1/apis/"+name, nil)
		admin.Expect(500, "DELETE", "/admin/v1/apis/"+name, nil)
		admin.Expect(500, "POST", "/admin/v1/apis", object{"name": name})
		admin.Expect(500, "POST", "/admin/v1/subscriptions", object{"api": name, "client_id": "sound"})
	}
	admin.Expect(500, "GET", "/admin/v1/apis", nil)
	admin.Expect(500, "GET", "/admin/v1/clients", nil)
	admin.AsClient("newer", secrets["newer"]).Expect(500, "POST", "/oauth2/token", "grant_type=client_credentials")

	admin.Expect(200, "GET", "/admin/v1/apis/sound", nil)
	admin.Expect(404, "GET", "/admin/v1/apis/missing", nil)
	admin.Expect(201, "POST", "/admin/v1/roles", object{"name": "staff"})
	admin.AsClient("sound", secrets["sound"]).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials")
	assert.Regexp(t, `^[1-9]`, countUnreadable(admin))
}

func TestARequestLearnsOfItsAcceptedWrites(t *testing.T) {
	t.Parallel()
	n := apitest.StartDev(t)
	var hasWritten atomic.Bool
	ctx := context.WithValue(t.Context(), command.CommitKey{}, &hasWritten)
	propose := command.Propose(n.Propose)

	require.Error(t, propose.Commit(ctx, &command.DeleteRole{Tenant: "default", Name: "staff"}))
	assert.False(t, hasWritten.Load())

	require.NoError(t, propose.Commit(ctx, &command.PutRole{Role: &state.Role{Tenant: "default", Name: "staff"}}))
	assert.True(t, hasWritten.Load())
}
