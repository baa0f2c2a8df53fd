package api

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// newTwoAPIFixture returns the client job, which may call the APIs old and other by their scopes and audiences.
func newTwoAPIFixture(t *testing.T, isOfLevel3 bool, rule string) (*lineFixture, *Client) {
	f := newLineFixture(t, isOfLevel3)
	for _, name := range []string{"old", "other"} {
		f.create("scopes", object{"name": name + ":read"})
		f.create("apis", object{
			"name": name, "audience": "urn:" + name, "subscription": rule, "operations": []object{needs("", "/*", name+":read")},
		})
	}

	job := f.createMachine("job", object{"scope": "old:read other:read"})
	if rule != "open" {
		f.subscribe("old", object{"client_id": "job"})
		f.subscribe("other", object{"client_id": "job"})
	}
	return f, job
}

func TestAnAPIThatHasEndedLeavesTheAudiencesOfNewTokens(t *testing.T) {
	t.Parallel()
	for _, rule := range []string{"approval", "open"} {
		f, job := newTwoAPIFixture(t, rule == "open", rule)
		expectAudiences := func(isOffered bool, when string) {
			plain, named := job.askAudience(), job.askAudience("resource", "urn:old")
			assert.Contains(t, plain, "urn:other", when)
			if isOffered {
				assert.Contains(t, plain, "urn:old", when)
				assert.Equal(t, "urn:old", named, when)
			} else {
				assert.NotContains(t, plain, "urn:old", when)
				assert.Equal(t, "invalid_target", named, when)
			}
		}
		change := func(members object) { f.Await(200, "PATCH", "/admin/v1/apis/old", members) }

		change(object{"deprecated": true, "sunset_at": time.Now().Unix() + 3600})
		expectAudiences(true, "before the sunset")
		f.clock.putForward(2 * time.Hour)
		expectAudiences(false, "after it")
		change(object{"sunset_at": farSunset})
		expectAudiences(true, "it is put off")
		change(object{"enabled": false})
		expectAudiences(false, "disabled")
	}
}

func TestDisablingAnAPIEndsItsTokensOnlyOnRequest(t *testing.T) {
	t.Parallel()
	for _, rule := range []string{"approval", "open"} {
		f, job := newTwoAPIFixture(t, true, rule)
		forOld, forOther := job.askOwnToken("resource", "urn:old"), job.askOwnToken("resource", "urn:other")
		isActive := func(token string) bool {
			return job.Expect(200, "POST", "/oauth2/introspect", newForm("token", token)).JSON["active"] == true
		}

		assert.Contains(t, f.cli("api disable old"), "covers only gateways")
		assert.Contains(t, f.cli("api disable old --wait gateways"), "this receipt covers only gateways")
		assert.True(t, isActive(forOld), rule)

		assert.Contains(t, f.cli("api disable old --revoke --wait gateways"), "its tokens are revoked")
		assert.False(t, isActive(forOld), rule)
		assert.True(t, isActive(forOther), rule)

		f.cli("api enable old --yes")
		assert.True(t, isActive(job.askOwnToken("resource", "urn:old")), rule)
		f.Expect(400, "PATCH", "/admin/v1/apis/old?revoke=true", object{"title": "Old"})
		f.Expect(400, "PATCH", "/admin/v1/apis/old?revoke=true", object{"enabled": false, "audience": nil})
	}
}
