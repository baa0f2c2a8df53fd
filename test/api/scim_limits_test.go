package api

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
)

// numberedNames returns count different names of this many bytes.
func numberedNames(count, size int) []string {
	names := make([]string, count)
	for i := range names {
		names[i] = fmt.Sprintf("g%0*d", size-1, i)
	}
	return names
}

func TestLargeSCIMGroup(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	var ids []string
	for _, name := range numberedNames(1002, 8) {
		ids = append(ids, s.addUser(name))
	}
	add := func(id string) string { return `{"op":"add","path":"members","value":` + scimMembers(id) + `}` }
	group := s.addGroup("sales", ids[:999]...)

	assert.Len(t, s.change(200, group, add(ids[999])).JSON["members"], 1000)
	answer := s.change(204, group, add(ids[1000]))
	assert.Equal(t, s.Expect(200, "GET", group, nil).Header.Get("ETag"), answer.Header.Get("ETag"))
	assert.Len(t, s.change(200, group+"?attributes=members", add(ids[1001])).JSON["members"], 1002)
	assert.Equal(t, "sales", s.change(200, group+"?excludedAttributes=members", add(ids[1001])).Field("displayName"))
	s.change(204, group, `{"op":"remove","path":"members[value eq \"`+ids[0]+`\"]"}`)
	assert.ElementsMatch(t, ids[1:], s.collect(group, "members", "value"))

	var listed []string
	for start := 1; start <= len(ids); start += 300 {
		listed = append(listed, s.collect(fmt.Sprintf("/Users?count=300&startIndex=%d", start), "Resources", "id")...)
	}
	assert.ElementsMatch(t, ids, listed)

	s.change(204, group, `{"op":"replace","path":"displayName","value":"trade"}`)
	for _, id := range ids[1:] {
		require.Equal(t, []any{"trade"}, s.account(id)["groups"])
	}

	receipt := s.Expect(200, "DELETE", group+"?wait=gateways", nil).JSON["urn:keyraft:scim:Receipt"]
	assert.Equal(t, true, receipt.(map[string]any)["complete"])
	assert.Empty(t, s.collect(s.addGroup("trade"), "members", "value"))
}

func TestUserHasUpToMaxGroupsAtEveryDoor(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	names := numberedNames(state.MaxGroups+1, 256)

	refusal := s.admin.Expect(400, "POST", "/admin/v1/users", object{"username": "bob", "groups": names}).Body
	assert.Contains(t, refusal, "bob would have 1025, and at most 1024")
	bob := s.admin.Expect(201, "POST", "/admin/v1/users", object{"username": "bob", "groups": names[1:]}).Field("id")
	s.admin.Expect(200, "PATCH", "/admin/v1/users/"+bob, object{"enabled": false})
	s.admin.Expect(400, "PATCH", "/admin/v1/users/"+bob, object{"groups": names})

	ann := s.addUser("ann")
	s.admin.Expect(200, "PATCH", "/admin/v1/users/"+ann, object{"groups": names[2:]})
	s.addGroup("last", ann)
	refusal = s.Expect(400, "POST", "/Groups", scimGroup("one more", ann)).Body
	assert.Contains(t, refusal, "ann ("+ann+") is already in 1024 groups")
	s.change(200, "/Users/"+ann, scimDeactivate)
	assert.Len(t, s.account(ann)["groups"], state.MaxGroups)
}

func TestAUserInManyGroupsCanBePutBack(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	ann := s.addUser("ann")
	for _, name := range numberedNames(220, 250) {
		s.addGroup(name, ann)
	}
	got := s.Expect(200, "GET", "/Users/"+ann, nil)
	require.Greater(t, len(got.Body), 64<<10)

	got.JSON["active"] = false
	assert.Equal(t, false, s.Expect(200, "PUT", "/Users/"+ann, got.JSON).JSON["active"])
	assert.Len(t, s.account(ann)["groups"], 220)
}

func TestParallelGroupsNameTheUserAtHerLimit(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	ann := s.addUser("ann")
	s.admin.Expect(200, "PATCH", "/admin/v1/users/"+ann, object{"groups": numberedNames(state.MaxGroups-1, 8)})

	var answers [8]Response
	var all sync.WaitGroup
	for i := range answers {
		all.Go(func() { answers[i] = s.Send("POST", "/Groups", scimGroup(fmt.Sprint("team-", i), ann)) })
	}
	all.Wait()
	refusals := slices.DeleteFunc(answers[:], func(r Response) bool { return r.Status == 201 })
	assert.Len(t, refusals, len(answers)-1)
	for _, r := range refusals {
		assert.Contains(t, r.Body, "ann ("+ann+") is already in 1024 groups")
	}
}

func TestLargeRequestsEndAtTheirRoutesLimit(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	for _, tt := range []struct {
		caller     *Client
		path, body string
		limit      int
	}{
		{s.admin, "/admin/v1/users", `{"username":"bob"}`, 1 << 20},
		{s.admin, "/admin/v1/clients", `{"client_id":"shop"}`, 256 << 10},
		{s.Client, "/Groups", `{"displayName":"sales"}`, 4 << 20},
	} {
		full := tt.body + strings.Repeat(" ", tt.limit-len(tt.body))
		assert.Contains(t, tt.caller.Expect(413, "POST", tt.path, full+" ").Body, fmt.Sprint(tt.limit))
		tt.caller.Expect(201, "POST", tt.path, full)
	}
}

func TestClientHasAThousandAddressesOfEachKind(t *testing.T) {
	t.Parallel()
	admin := startSCIM(t).admin
	var addresses []string
	for _, host := range numberedNames(1001, 5) {
		addresses = append(addresses, "https://"+host+".example")
	}
	for _, field := range []string{"redirect_uris", "post_logout_redirect_uris", "allowed_origins"} {
		client := object{"client_id": field, "grant_types": []string{"authorization_code"}, "redirect_uris": addresses[:1]}
		client[field] = addresses
		assert.Contains(t, admin.Expect(400, "POST", "/admin/v1/clients", client).Body, "at most 1000", field)
		client[field] = addresses[1:]
		assert.Len(t, admin.Expect(201, "POST", "/admin/v1/clients", client).JSON[field], 1000, field)
	}
}

func TestRefusalOfLargeClaimsSaysHowToFilter(t *testing.T) {
	t.Parallel()
	admin := startSCIM(t).admin
	groups := numberedNames(20, 250)
	for _, name := range groups {
		admin.Expect(201, "POST", "/admin/v1/groups", object{"name": name})
	}
	rule := object{"claim": "teams", "source": "groups"}
	created := admin.Expect(201, "POST", "/admin/v1/clients", object{"client_id": "job", "groups": groups, "claim_rules": []object{rule}})
	job, grant := admin.AsClient("job", created.Field("client_secret")), url.Values{"grant_type": {"client_credentials"}}

	refusal := job.Expect(400, "POST", "/oauth2/token", grant).Body
	assert.Contains(t, refusal, "of at most 4096, and the largest is teams; ask the tenant's administrator to filter it with only")
	rule["only"] = groups[:2]
	admin.Expect(200, "PATCH", "/admin/v1/clients/job", object{"claim_rules": []object{rule}})
	job.Expect(200, "POST", "/oauth2/token", grant)
}
