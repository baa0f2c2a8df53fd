package apply

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAVariableBelongsToOneObject(t *testing.T) {
	owners := map[string][2]string{}
	for _, owner := range [][2]string{
		{"shop", "corp_sso"}, {"shop", "corp-sso"}, {"shop", "corp"}, {"shop", "Corp"}, {"a-b", "corp"}, {"a.b", "corp"},
		{"shop-identity-provider-x", "y"}, {"shop", "x-identity-provider-y"},
	} {
		name := new(Export).addVariable([]string{"secret", owner[0], "identity provider", owner[1], "client_secret"})
		other, isTaken := owners[name]
		assert.False(t, isTaken, "%v and %v both get %s, want a variable for each", other, owner, name)
		owners[name] = owner
	}
}
