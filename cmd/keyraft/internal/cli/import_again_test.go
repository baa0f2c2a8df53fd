package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func TestImportedUsersJoinNoGroupOfTheTenant(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	o.Expect(201, "POST", "/admin/v1/groups", `{"name":"ours"}`)
	for _, name := range []string{"ann", "bob"} { // the second run finds the group of the first
		realm := writeTempCSV(t, `{"realm":"shop","enabled":true,"groups":[{"name":"ours"},{"name":"theirs"}],
			"users":[{"username":"`+name+`","enabled":true,"groups":["/ours","/theirs"]}]}`)
		got := cliCall{args: []string{"import", "keycloak", realm}, env: o.Env()}.run(t)
		assert.Equal(t, 1, got.code, got.err)
		expectFields(t, o, "users?username="+name, `"groups":["theirs"]`)
	}
}
