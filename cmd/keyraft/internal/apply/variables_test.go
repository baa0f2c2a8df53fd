package apply

import "testing"

func TestAVariableBelongsToOneObject(t *testing.T) {
	owners := map[string][2]string{}
	for _, owner := range [][2]string{
		{"shop", "corp_sso"}, {"shop", "corp-sso"}, {"shop", "corp"}, {"shop", "Corp"}, {"a-b", "corp"}, {"a.b", "corp"},
		{"shop-identity-provider-x", "y"}, {"shop", "x-identity-provider-y"},
	} {
		name := new(Export).addVariable([]string{"secret", owner[0], "identity provider", owner[1], "client_secret"})
		if other, isTaken := owners[name]; isTaken {
			t.Errorf("%v and %v both get %s, want a variable for each", other, owner, name)
		}
		owners[name] = owner
	}
}
