//go:build linux

package main

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func TestGenerateSchedule(t *testing.T) {
	kinds, err := chooseKinds(nil, true)
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "schedule.json")
	used := map[string]bool{}
	for seed := range uint64(100) {
		s := generateSchedule(seed, kinds)
		require.NoError(t, s.save(path))
		loaded, err := loadSchedule(path)
		require.NoError(t, err)
		require.Equal(t, generateSchedule(seed, kinds), loaded, "seed %d gives two schedules", seed)
		count := map[string]int{}
		for _, f := range s.Faults {
			used[f.Kind] = true
			count[f.Kind]++
		}
		assert.LessOrEqual(t, count["damage"]+count["replace"], 1, "seed %d has faults that the cluster or the checks cannot bear", seed)
		assert.LessOrEqual(t, count[kindRestore], 1, "seed %d has faults that the cluster or the checks cannot bear", seed)
		assert.LessOrEqual(t, count["forget"], 0, "seed %d has faults that the cluster or the checks cannot bear", seed)
	}
	assert.Len(t, used, len(kinds))
}

func TestChooseKinds(t *testing.T) {
	kinds, err := chooseKinds([]string{"clock", "kill"}, false)
	require.NoError(t, err)
	assert.Len(t, kinds, 3)
	for _, name := range []string{"meteor", kindUpgrade} {
		_, err := chooseKinds([]string{name}, false)
		assert.Error(t, err, "%s is accepted", name)
	}
}

func TestShrinkSchedule(t *testing.T) {
	for first := range int64(12) {
		for second := first + 1; second < 13; second++ {
			s := schedule{Faults: make([]fault, 13)}
			s.Faults[first].Kind = "kill"
			s.Faults[second].Kind = "stop"
			got := shrinkSchedule(s, func(candidate schedule) bool { return candidate.has("kill") && candidate.has("stop") })
			assert.Equal(t, []fault{{Kind: "kill"}, {Kind: "stop"}}, got.Faults, "causes at %d and %d", first, second)
		}
	}
}

func TestPrintSums(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "chaos.jsonl")
	run := record{Commit: "abc", Seconds: 2700, Rounds: 2, Operations: 50, Faults: map[string]int{"kill": 3, "flood": 1}}
	require.NoError(t, appendRecord(path, run))
	run.Violations = []violation{{Seed: 7, Invariant: "I2", Detail: "a|b"}}
	require.NoError(t, appendRecord(path, run))
	var out strings.Builder
	require.NoError(t, printSums(&out, path))
	for _, row := range []string{
		"| 2 | 1.50 | 4 | 100 | 8 | 1 |", "| process | kill | 6 |", "| disk | damage | 0 |", `| 7 | abc | I2 | a\|b |`,
	} {
		if !strings.Contains(out.String(), row+"\n") {
			t.Errorf("the row %s is missing:\n%s", row, &out)
		}
	}
}

func listSchedules(t *testing.T, pattern string) []string {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	require.NoError(t, err)
	return paths
}

func TestKeptSchedulesLoad(t *testing.T) {
	for _, path := range append(listSchedules(t, "testdata/regressions/*.json"), "testdata/forget.json") {
		_, err := loadSchedule(path)
		require.NoError(t, err)
	}
}

// replay runs a schedule with the programs that "make bin/chaos" builds.
func replay(t *testing.T, path string) (output string, code int) {
	t.Helper()
	bin := filepath.Dir(testsuite.Keyraft(t))
	command := exec.Command(filepath.Join(bin, "chaos"), "-v", "-bin", filepath.Join(bin, "keyraft-faults"),
		"-dir", t.TempDir(), "-replay", path)
	out, err := command.CombinedOutput()
	if exit := new(exec.ExitError); !errors.As(err, &exit) {
		require.NoError(t, err)
	}
	return string(out), command.ProcessState.ExitCode()
}

// TestReplayRegressions runs each schedule that once broke an invariant.
func TestReplayRegressions(t *testing.T) {
	testsuite.Join(t, "long-chaos")
	for _, path := range listSchedules(t, "testdata/regressions/*.json") {
		t.Run(filepath.Base(path), func(t *testing.T) {
			output, code := replay(t, path)
			assert.Zero(t, code, output)
		})
	}
}

// TestReplayNoticesLostWrites makes a real cluster forget its writes. The round must fail.
func TestReplayNoticesLostWrites(t *testing.T) {
	testsuite.Join(t, "long-chaos")
	output, code := replay(t, "testdata/forget.json")
	assert.Equal(t, 1, code)
	assert.Contains(t, output, "VIOLATION of I1")
}
