package upgrade

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/oauth"
)

// collections are the lists of the admin API that show stored records.
var collections = strings.Fields(`admin-tokens agents api-keys apis bin clients cross-app-rules groups identity-providers
	initial-access-tokens kerberos-realms key-managers ownerships plans roles scim-sources scopes service-providers subscriptions
	tenants trusted-issuers user-stores users webhooks`)

// lists holds the answers to GET requests, by path.
type lists map[string]any

// readLists returns every list, and each of the further paths.
func (s *site) readLists(further ...string) lists {
	s.t.Helper()
	paths := append([]string{applicationsPath + "?limit=1000", "/admin/v1/registration-policy"}, further...)
	for _, name := range collections {
		paths = append(paths, "/admin/v1/"+name+"?limit=1000")
	}

	all := lists{}
	for _, path := range paths {
		all[path] = s.readAnswer(path)
	}
	return all
}

// readAnswer returns the JSON at path, or the text if it is something else.
func (s *site) readAnswer(path string) (answer any) {
	s.t.Helper()
	body := s.Await(200, "GET", path, nil).Body
	if json.Unmarshal([]byte(body), &answer) != nil {
		return body
	}
	return answer
}

// checkLists requires that the node shows all that want shows. It may show further members. ignored names the members
// and paths that need not be the same.
func (s *site) checkLists(want lists, ignored ...string) {
	s.t.Helper()
	require.NotEmpty(s.t, want)
	ignored = append([]string{"warnings"}, ignored...) // advice is not stored, and each release has its own
	for _, path := range slices.Sorted(maps.Keys(want)) {
		bare, _, _ := strings.Cut(path, "?")
		if slices.Contains(ignored, bare) {
			continue
		}

		got := s.readAnswer(path)
		if bare == "/admin/v1/roles" && findReaderRole(want[path]) < 0 && s.readLevel() >= 2 {
			got = s.cutReaderRole(got)
		}
		assert.Empty(s.t, findLosses("", want[path], got, ignored), path)
	}
}

// cutReaderRole requires the built-in role that feature level 2 adds to every tenant, and returns the list without it.
func (s *site) cutReaderRole(roles any) any {
	s.t.Helper()
	i := findReaderRole(roles)
	require.GreaterOrEqual(s.t, i, 0, "the upgrade has not added the role %s", oauth.RoleReader)

	list := roles.(object)
	list["items"] = slices.Delete(list["items"].([]any), i, i+1)
	return list
}

func findReaderRole(roles any) int {
	items, _ := roles.(object)["items"].([]any)
	return slices.IndexFunc(items, func(role any) bool { return role.(object)["name"] == oauth.RoleReader })
}

// findLosses describes each value in want that got lacks, or has otherwise.
func findLosses(at string, want, got any, ignored []string) (losses []string) {
	switch want := want.(type) {
	case object:
		members, _ := got.(object)
		for _, name := range slices.Sorted(maps.Keys(want)) {
			if !slices.Contains(ignored, name) {
				losses = append(losses, findLosses(at+"."+name, want[name], members[name], ignored)...)
			}
		}
	case []any:
		items, _ := got.([]any)
		if len(items) != len(want) {
			return []string{fmt.Sprintf("%s has %d items, and had %d", at, len(items), len(want))}
		}
		for i := range want {
			losses = append(losses, findLosses(fmt.Sprintf("%s[%d]", at, i), want[i], items[i], ignored)...)
		}
	default:
		if !assert.ObjectsAreEqual(want, got) {
			losses = append(losses, fmt.Sprintf("%s is %v, and was %v", at, got, want))
		}
	}
	return losses
}

func TestAListMayOnlyGainMembers(t *testing.T) {
	t.Parallel()
	was := object{"items": []any{object{"name": "a", "scopes": []any{"read"}, "seen": 1}}}

	grown := object{"items": []any{object{"name": "a", "scopes": []any{"read"}, "seen": 2, "new": true}}}
	assert.Empty(t, findLosses("", was, grown, []string{"seen"}))

	changed := object{"items": []any{object{"scopes": []any{"read", "write"}, "seen": 1}}}
	assert.Equal(t, []string{".items[0].name is <nil>, and was a", ".items[0].scopes has 2 items, and had 1"}, findLosses("", was, changed, nil))
}
