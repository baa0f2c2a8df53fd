package validation

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAnyNilFindsTypedNils(t *testing.T) {
	for _, value := range []any{nil, (*int)(nil), (func())(nil), []byte(nil), map[int]int(nil), (chan int)(nil)} {
		assert.True(t, AnyNil(new(int), value), "%T", value)
	}
	assert.False(t, AnyNil(new(int), func() {}, struct{}{}, []byte{}))
}
