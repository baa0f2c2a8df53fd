package cli

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// The commands send the operations themselves, so this test covers admin.Node. No test in sdk/ may link a node.
func TestAdminSDKWorksAtRealNode(t *testing.T) {
	t.Parallel()
	env := apitest.StartDev(t).Admin(t).Env()
	node := admin.New(env["KEYRAFT_ADDR"], env["KEYRAFT_TOKEN"])
	assert.NotContains(t, fmt.Sprintf("%#v", node), env["KEYRAFT_TOKEN"])

	creation := admin.CreateRole(admin.RoleMembers{Name: "shop/clerk"})
	creation.IdempotencyKey = "once"
	for range 2 {
		_, err := creation.Do(t.Context(), node)
		require.NoError(t, err)
	}
	roles, err := admin.ListRoles(&admin.ListRolesParams{Search: "p/c"}).Do(t.Context(), node)
	require.NoError(t, err)
	require.Len(t, roles.Items, 1)
	assert.Equal(t, "shop/clerk", roles.Items[0].Name)

	stalePatch := admin.PatchRole("shop/clerk", admin.RegistryPatch{"description": "Takes orders"})
	stalePatch.IfMatch = `"999999"`
	_, err = stalePatch.Do(t.Context(), node)
	assert.Equal(t, http.StatusPreconditionFailed, admin.StatusOf(err))

	_, err = admin.DeleteRole("shop/clerk", nil).Do(t.Context(), node)
	require.NoError(t, err)
	_, err = admin.GetRole("shop/clerk").Do(t.Context(), node)
	var refusal *admin.Error
	require.ErrorAs(t, err, &refusal)
	assert.Equal(t, "not_found", refusal.Problem.Code)

	user, err := admin.CreateUser(admin.UserProfile{Username: "ann", Enabled: new(false)}).Do(t.Context(), node)
	require.NoError(t, err)
	assert.False(t, user.Enabled)
}
