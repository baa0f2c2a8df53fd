package wso2

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
)

func TestSharedApplicationHidesTheOwnersFields(t *testing.T) {
	t.Parallel()
	app := &state.Application{Tenant: "acme", Name: "shop", Owner: "alice", Groups: []string{"sales"}, AccessTokenFormat: "opaque"}
	owner := &DeveloperRequest{Developer: &applications.Developer{Tenant: "acme"}}
	assert.Equal(t, "alice", owner.applicationOf(app).Owner)
	guest := &DeveloperRequest{Developer: &applications.Developer{Tenant: "globex"}}
	assert.Equal(t, guest.applicationOf(&state.Application{Tenant: "acme", Name: "shop"}), guest.applicationOf(app))
}
