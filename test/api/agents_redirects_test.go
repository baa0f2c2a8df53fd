package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAnAgentGetsTheCodeFlowWithItsFirstRedirectURI(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for _, list := range []string{"agents", "clients"} {
		s.newAgent("by-"+list, "alice", nil)
		at := "/admin/v1/" + list + "/by-" + list
		grantsAfter := func(patch object) any {
			s.Await(200, "PATCH", at, patch)
			return s.Await(200, "GET", "/admin/v1/clients/by-"+list, nil).JSON["grant_types"]
		}

		assert.Subset(t, grantsAfter(object{"redirect_uris": []string{callback}}), []any{"authorization_code", "refresh_token"}, list)
		own := object{"grant_types": []string{"client_credentials"}, "response_types": []string{}}
		assert.Equal(t, []any{"client_credentials"}, grantsAfter(own), list)
		assert.Equal(t, []any{"client_credentials"}, grantsAfter(object{"redirect_uris": []string{callback + "2"}}), list)
	}
}
