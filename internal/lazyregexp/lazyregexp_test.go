package lazyregexp

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOnlyTestsCompileAtOnce(t *testing.T) {
	assert.Panics(t, func() { New("(") })

	isInTest = false
	t.Cleanup(func() { isInTest = true })
	wrong := New("(")
	assert.Panics(t, func() { wrong.MatchString("") })
	assert.Equal(t, "12", New(`\d+`).FindString("a12b"))
}
