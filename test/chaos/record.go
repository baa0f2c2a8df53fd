//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// record holds the figures of one run.
type record struct {
	Commit     string         `json:"commit"`
	Seed       uint64         `json:"seed"`    // of the first round
	Seconds    int            `json:"seconds"` // of the finished rounds, without shrinking
	Rounds     int            `json:"rounds"`
	Operations int            `json:"operations"`
	Receipts   int            `json:"receipts,omitempty"` // complete ones, after which the gateway was asked
	Faults     map[string]int `json:"faults"`             // those whose effect was observed, by kind
	Violations []violation    `json:"violations"`
}

// violation is a broken promise.
type violation struct {
	Seed      uint64 `json:"seed"` // of the round
	Invariant string `json:"invariant"`
	Detail    string `json:"detail"`
}

func (r *record) add(round result) {
	r.merge(record{
		Seconds: round.seconds, Rounds: 1, Operations: round.operations, Receipts: round.receipts,
		Faults: round.faults, Violations: round.violations,
	})
}

func (r *record) merge(other record) {
	r.Seconds += other.Seconds
	r.Receipts += other.Receipts
	r.Rounds += other.Rounds
	r.Operations += other.Operations
	r.Violations = append(r.Violations, other.Violations...)
	for name, count := range other.Faults {
		r.Faults[name] += count
	}
}

// appendRecord adds a line to a file with one write, so that several runs can share the file.
func appendRecord(path string, r record) error {
	line, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = file.Write(append(line, '\n'))
	return errors.Join(err, file.Close())
}

// printSums writes the sums of a file of records as Markdown tables.
func printSums(to io.Writer, path string) error {
	lines, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	total := record{Faults: map[string]int{}}
	runs := 0
	var violations []byte
	for line := range strings.Lines(string(lines)) {
		runs++
		var r record
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			return fmt.Errorf("%s:%d: %w", path, runs, err)
		}
		total.merge(r)
		for _, v := range r.Violations {
			violations = fmt.Appendf(violations, "| %d | %s | %s | %s |\n", v.Seed, r.Commit, v.Invariant,
				strings.NewReplacer("|", `\|`, "\n", " ").Replace(v.Detail))
		}
	}

	text := fmt.Appendf(nil, "| Runs | Hours | Rounds | Operations | Faults | Violations |\n|--:|--:|--:|--:|--:|--:|\n| %d | %.2f | %d | %d | %d | %d |\n",
		runs, float64(total.Seconds)/3600, total.Rounds, total.Operations, sumCounts(total.Faults), len(total.Violations))
	text = append(text, "\n| Group | Fault | Observed |\n|---|---|--:|\n"...)
	for _, k := range allKinds() {
		if k.weight > 0 {
			text = fmt.Appendf(text, "| %s | %s | %d |\n", k.group, k.name, total.Faults[k.name])
		}
	}
	if len(violations) > 0 {
		text = append(text, "\n| Seed | Commit | Invariant | Violation |\n|--:|---|---|---|\n"...)
	}
	_, err = to.Write(append(text, violations...))
	return err
}

func sumCounts(counts map[string]int) (sum int) {
	for _, count := range counts {
		sum += count
	}
	return sum
}

func formatCounts(counts map[string]int) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprint(counts[name], " ", name))
	}
	return strings.Join(parts, ", ")
}
