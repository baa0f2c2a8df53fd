package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func TestAPIsFromBeforeLevel2BringTheirAudiences(t *testing.T) {
	t.Parallel()
	n := newNodeAtLevel(t, 1)
	put := func(name string, scopes []string, audience ...string) {
		n.must(&command.PutAPI{Api: &state.API{
			Tenant: "default", Name: name, Subscription: state.Open, EveryKeyManager: true, Scopes: scopes, Audience: audience,
		}})
	}
	listOpen := func() (names []string) {
		n.View().EachOpenAPIWithScope("default", "read", func(api *state.AudienceRule) (bool, bool) {
			names = append(names, api.GetApi())
			return true, true
		})
		return names
	}
	put("news", nil, "urn:news")
	put("stock", []string{"read"}, "urn:stock")
	for i := range 5 {
		put(fmt.Sprint("wiki-", i), []string{"read"})
	}
	assert.Nil(t, n.View().RuleOfAPIWithoutScope("default", "news"))
	assert.Len(t, listOpen(), 6)

	n.must(&command.SetFeatureLevel{Level: 2})
	assert.Equal(t, []string{"urn:news"}, n.View().RuleOfAPIWithoutScope("default", "news").GetBrings())
	assert.Nil(t, n.View().RuleOfAPIWithoutScope("default", "stock"))
	assert.ElementsMatch(t, []string{"stock", "wiki-0"}, listOpen(), "one API stands for all with its audiences")
}
