package contract

import (
	"slices"
	"testing"

	"github.com/keyraft/keyraft/keymanagers"
)

// User is a user at the server under test.
type User struct {
	ID         string
	Names      []string // each must lead to her
	IsSignedIn func() bool
}

func (x *suite) testUsers(t *testing.T) {
	keeper, ok := x.newConnector(t, nil, 0).(keymanagers.UserKeeper)
	if !ok {
		t.Skip("the connector does not support this operation")
	}
	user := x.NewUser(t)
	for _, name := range append(user.Names, user.ID) {
		if ids, err := keeper.FindUsers(t.Context(), name); err != nil || !slices.Equal(ids, []string{user.ID}) {
			t.Errorf("the users named %q: got %q and %v, want %q", name, ids, err, user.ID)
		}
	}
	unknown := []string{user.Names[0][:3], "nobody@example.com", "no|body", "00000000-0000-4000-8000-000000000000", "count", "me", "*", `a"&b/c`}
	for _, name := range unknown {
		if ids, err := keeper.FindUsers(t.Context(), name); err != nil || len(ids) > 0 {
			t.Errorf("the users named %q: got %q and %v, want none", name, ids, err)
		}
	}
	if !user.IsSignedIn() {
		t.Fatal("a lookup has signed her out")
	}
	if err := keeper.EndSessions(t.Context(), user.ID); err != nil || user.IsSignedIn() {
		t.Errorf("she is not signed out: %v", err)
	}
}
