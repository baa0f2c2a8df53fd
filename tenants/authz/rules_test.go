package authz

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/state"
)

func TestEveryEffectHasARule(t *testing.T) {
	for number, name := range state.Effect_name {
		if effect := state.Effect(number); effect != state.Effect_NO_EFFECT {
			assert.Contains(t, rules, effectOf(effect), name)
		}
	}
}
