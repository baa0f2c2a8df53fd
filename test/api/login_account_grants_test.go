package api

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

// listGrantButtons returns the IDs of the devices and offline grants on an account page.
func listGrantButtons(t *testing.T, p *testbrowser.Page) (ids []string) {
	for _, button := range p.FormTo(t, "/account/sessions").Buttons {
		if id, ok := strings.CutPrefix(button, "grant="); ok {
			ids = append(ids, id)
		}
	}
	return ids
}

func TestUsersListAndEndTheirOfflineGrants(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"subject_claim": "oid"})
	_, first := f.loginAtCorp(object{"oid": "7", "sid": "s1"})
	firstID := listGrantButtons(t, f.Open(t, "/account"))
	require.Len(t, firstID, 1, "a grant that ends with its session is not listed")

	f.loginAtCorp(object{"oid": "8", "preferred_username": "bob", "sid": "s9"})
	f.SubmitTo(t, f.Open(t, "/account"), "/account/sessions", "grant", firstID[0])
	f.expectLive(true, first)

	_, second := f.loginAtCorp(object{"oid": "7", "sid": "s2"})
	_, own := f.loginAtCorp(object{"oid": "7", "sid": "s3"})
	p := f.SubmitTo(t, f.Open(t, "/account"), "/account/sessions", "grant", firstID[0])
	assert.Len(t, listGrantButtons(t, p), 2)
	f.expectLive(false, first)

	p = f.SubmitTo(t, p, "/account/sessions", "others", "yes")
	assert.Len(t, listGrantButtons(t, p), 1)
	f.expectLive(false, second)
	f.expectLive(true, own)
}
