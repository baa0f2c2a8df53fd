package main

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/loadgen"
)

func TestOnlyLastingGrowthIsALeak(t *testing.T) {
	levels := func(mib ...float64) (samples []float64) {
		for _, level := range mib {
			samples = append(samples, slices.Repeat([]float64{level}, samplesPerLevel)...)
		}
		return samples
	}
	judge := func(samples []float64) error {
		return (&memory{lines: []loadgen.Line{{Name: "node", Y: samples}}}).judge()
	}
	assert.NoError(t, judge(levels(40, 70, 95, 100, 101, 99, 100, 102, 101)), "caches that fill at the start")
	assert.NoError(t, judge(levels(85, 100, 100, 85, 85, 100, 100, 85, 100)), "a swing")
	peaks := append(levels(100, 100, 100), 180)
	peaks[2*samplesPerLevel] = 180
	assert.NoError(t, judge(peaks), "short peaks")
	assert.ErrorContains(t, judge(levels(100, 103, 106, 109, 112, 115, 118, 121, 124)), "node keeps growing")
	assert.ErrorContains(t, judge(levels(85, 103, 106, 94, 97, 115, 118, 106, 124)), "node keeps growing", "a swing that rises")
}
