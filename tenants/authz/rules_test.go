package authz

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestEveryEffectHasARule(t *testing.T) {
	for effect := Upkeep; effect < afterLast; effect <<= 1 {
		assert.Contains(t, rules, effect)
	}
}
