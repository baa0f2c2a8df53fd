package main

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/loadgen"
)

func TestOnlyLastingGrowthIsALeak(t *testing.T) {
	judge := func(mib ...float64) error {
		return (&memory{lines: []loadgen.Line{{Name: "node", Y: mib}}}).judge()
	}
	assert.NoError(t, judge(40, 70, 95, 100, 101, 99, 100, 102, 101), "caches that fill at the start")
	assert.NoError(t, judge(100, 100, 100, 100, 100, 100, 100, 180, 100), "one peak")
	assert.ErrorContains(t, judge(100, 103, 106, 109, 112, 115, 118, 121, 124), "node keeps growing")
}
