//go:build linux

package main

import (
	"errors"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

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
		if !reflect.DeepEqual(loaded, generateSchedule(seed, kinds)) {
			t.Fatalf("seed %d gives two schedules", seed)
		}
		count := map[string]int{}
		for _, f := range s.Faults {
			used[f.Kind] = true
			count[f.Kind]++
		}
		if count["damage"]+count["replace"] > 1 || count[kindRestore] > 1 || count["forget"] > 0 {
			t.Errorf("seed %d has faults that the cluster or the checks cannot bear: %v", seed, count)
		}
	}
	if len(used) != len(kinds) {
		t.Errorf("only %d of %d kinds are used: %v", len(used), len(kinds), used)
	}
}

func TestChooseKinds(t *testing.T) {
	kinds, err := chooseKinds([]string{"clock", "kill"}, false)
	if err != nil || len(kinds) != 3 {
		t.Errorf("got %d kinds, %v", len(kinds), err)
	}
	for _, name := range []string{"meteor", kindUpgrade} {
		if _, err := chooseKinds([]string{name}, false); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}

func TestShrinkSchedule(t *testing.T) {
	for first := range int64(12) {
		for second := first + 1; second < 13; second++ {
			s := schedule{Faults: make([]fault, 13)}
			s.Faults[first].Kind = "kill"
			s.Faults[second].Kind = "stop"
			got := shrinkSchedule(s, func(candidate schedule) bool { return candidate.has("kill") && candidate.has("stop") })
			if !reflect.DeepEqual(got.Faults, []fault{{Kind: "kill"}, {Kind: "stop"}}) {
				t.Errorf("causes at %d and %d: got %v", first, second, got.Faults)
			}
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
	for _, row := range []string{"| 2 | 1.50 | 4 | 100 | 8 | 1 |", "| process | kill | 6 |", "| disk | damage | 0 |", `| 7 | abc | I2 | a\|b |`} {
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
	command := exec.Command(filepath.Join(bin, "chaos"), "-v", "-bin", filepath.Join(bin, "keyraft-faults"), "-dir", t.TempDir(), "-replay", path)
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
			if output, code := replay(t, path); code != 0 {
				t.Errorf("exit code %d:\n%s", code, output)
			}
		})
	}
}

// TestReplayNoticesLostWrites makes a real cluster forget its writes. The round must fail.
func TestReplayNoticesLostWrites(t *testing.T) {
	testsuite.Join(t, "long-chaos")
	if output, code := replay(t, "testdata/forget.json"); code != 1 || !strings.Contains(output, "VIOLATION of I1") {
		t.Errorf("exit code %d:\n%s", code, output)
	}
}
