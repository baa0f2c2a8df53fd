//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

// schedule describes one round. The same seed gives the same schedule, but real processes never run twice in
// the same way.
type schedule struct {
	Seed         uint64  `json:"seed"`
	Found        string  `json:"found,omitempty"`        // the violation for which this schedule was kept
	Nodes        int     `json:"nodes"`                  // voters at the start
	TrailingLogs int     `json:"trailing_logs"`          // a small value makes the leader send snapshots
	FailOpen     bool    `json:"fail_open,omitempty"`    // the gateway's fail mode
	NoCache      bool    `json:"no_cache,omitempty"`     // the gateway has no cache file
	NewestLevel  bool    `json:"newest_level,omitempty"` // otherwise the cluster stays at the lowest feature level that is served
	Faults       []fault `json:"faults"`
}

// fault is one entry of a schedule. Faults may overlap.
type fault struct {
	At     int64  `json:"at_ms"`
	For    int64  `json:"for_ms"`
	Kind   string `json:"kind"`
	Node   string `json:"node,omitempty"`   // a name such as n2, or one of the targets below
	Peer   string `json:"peer,omitempty"`   // the other end of a network fault
	Amount int64  `json:"amount,omitempty"` // see the function that injects the kind
}

// The targets that are not the name of a node. They are resolved when the fault begins.
const (
	targetLeader  = "leader"
	targetAll     = "all"
	targetGateway = "gateway"
)

func (f fault) duration() time.Duration { return time.Duration(f.For) * time.Millisecond }

const (
	// faultWindow is the time in which the faults of a round begin, in milliseconds.
	faultWindow = 30_000
	// shrinkTries is how often a smaller schedule runs before it counts as passing.
	shrinkTries = 2
)

func nodeName(slot int) string { return "n" + strconv.Itoa(slot+1) }

// generateSchedule derives a schedule from a seed. Each round uses a random part of the kinds, because rare
// combinations then come up more often than in an even mix.
func generateSchedule(seed uint64, kinds []kind) schedule {
	random := rand.New(rand.NewPCG(seed, 0))
	s := schedule{Seed: seed, Nodes: pick(random, 3, 3, 3, 5), TrailingLogs: pick(random, 0, 16, 4096)}

	var lots []kind
	for len(lots) == 0 {
		for _, k := range kinds {
			if random.IntN(5) < 3 {
				lots = append(lots, slices.Repeat([]kind{k}, k.weight)...)
			}
		}
	}

	gap := pick[int64](random, 2000, 3500, 5000)
	for at := 500 + random.Int64N(1500); at < faultWindow && len(lots) > 0; at += random.Int64N(gap) {
		k := pick(random, lots...)
		f := fault{At: at, For: 200 + random.Int64N(k.longest.Milliseconds()), Kind: k.name, Node: nodeName(random.IntN(s.Nodes))}
		if random.IntN(2) == 0 {
			f.Node = targetLeader
		}
		if k.vary != nil {
			k.vary(&f, random, nodeName(random.IntN(s.Nodes)))
		}
		s.Faults = append(s.Faults, f)
		if k.once != "" {
			lots = slices.DeleteFunc(lots, func(other kind) bool { return other.once == k.once })
		}
	}

	s.FailOpen = random.IntN(2) == 0
	s.NoCache = random.IntN(3) == 0
	s.NewestLevel = seed%3 != 0 && !s.has(kindUpgrade)
	return s
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

// has reports whether the schedule holds a fault of one of the kinds.
func (s schedule) has(kinds ...string) bool {
	return slices.ContainsFunc(s.Faults, func(f fault) bool { return slices.Contains(kinds, f.Kind) })
}

// shrinkSchedule removes faults while the schedule still fails: first large parts, then single faults.
func shrinkSchedule(s schedule, fails func(schedule) bool) schedule {
	for size := len(s.Faults) / 2; size > 0; size /= 2 {
		for end := len(s.Faults); end > 0; end -= size {
			candidate := s
			candidate.Faults = slices.Delete(slices.Clone(s.Faults), max(end-size, 0), end)
			if len(candidate.Faults) > 0 && fails(candidate) {
				s = candidate
			}
		}
	}
	return s
}

func (s schedule) save(path string) error {
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o644)
}

// loadSchedule reads a schedule, and refuses unknown members, kinds and targets.
func loadSchedule(path string) (s schedule, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return s, err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&s); err != nil {
		return s, fmt.Errorf("%s: %w", path, err)
	}
	if s.Nodes != 3 && s.Nodes != 5 {
		return s, fmt.Errorf("%s: nodes must be 3 or 5", path)
	}
	targets := []string{"", targetLeader, targetAll, targetGateway}
	for slot := range s.Nodes + 1 {
		targets = append(targets, nodeName(slot))
	}
	for _, f := range s.Faults {
		if _, ok := findKind(f.Kind); !ok || !slices.Contains(targets, f.Node) || !slices.Contains(targets, f.Peer) {
			return s, fmt.Errorf("%s: the fault at %d ms has an unknown kind, node or peer", path, f.At)
		}
	}
	return s, nil
}
