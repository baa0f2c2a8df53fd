package wso2

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAUserGetsAllHerRowsInWhateverOrder(t *testing.T) {
	t.Parallel()
	want := []string{"ann  [sales staff] true", "bob  [sales staff] false", "eve refused [] <nil>"}

	for name, tt := range map[string]struct {
		rows       string // each has a name, a role and whether she is locked
		areGrouped bool
	}{
		"by user": {"ann,sales, ann,staff, bob,sales, bob,staff,true eve,sales, eve,staff,perhaps", true},
		"by role": {"ann,sales, bob,sales, eve,sales, ann,staff, bob,staff,true eve,staff,perhaps", false},
	} {
		text := "UM_USER_PASSWORD,UM_SALT_VALUE,UM_USER_NAME,UM_ROLE_NAME,ACCOUNT_LOCKED\n"
		for row := range strings.FieldsSeq(tt.rows) {
			text += wso2Digest + "," + wso2Salt + "," + row + "\n"
		}
		path := filepath.Join(t.TempDir(), "users.csv")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))

		w := &Converter{Hash: "sha256", usersAreGrouped: areUsersGrouped(path)}
		assert.Equal(t, tt.areGrouped, w.usersAreGrouped, name)
		rows, err := readImportRows(t, text, w.ReadUsers)
		require.NoError(t, err, name)

		var got []string
		for _, r := range rows {
			got = append(got, fmt.Sprintf("%s %s %v %v", r.Name, r.Result, r.Roles, r.Body["enabled"]))
		}
		assert.Equal(t, want, got, name)
	}
}
