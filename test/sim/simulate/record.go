package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/test/sim/seed"
)

// record is one line of the file of runs.
type record struct {
	Date       string           `json:"date"`
	Commit     string           `json:"commit"`
	Go         string           `json:"go"`
	FirstSeed  uint64           `json:"first_seed"`
	Seeds      int              `json:"seeds"` // consecutive, from FirstSeed
	PerSeed    int              `json:"histories_per_seed"`
	OnlyFaults []string         `json:"only_faults,omitempty"`
	Histories  int              `json:"histories"` // without a violation
	Operations int              `json:"operations"`
	Seconds    float64          `json:"seconds"`
	CPUSeconds float64          `json:"cpu_seconds"`
	Simulated  float64          `json:"simulated_seconds"`
	Faults     map[string]int   `json:"faults"`
	Effects    map[string]int   `json:"effects"`
	Violations []seed.Violation `json:"violations"`
}

func newRecord() record {
	return record{Faults: map[string]int{}, Effects: map[string]int{}, Violations: []seed.Violation{}}
}

func recordOf(r seed.Result) record {
	out := record{
		Seeds: 1, Histories: r.Histories, Operations: r.Operations, CPUSeconds: r.CPU.Seconds(), Simulated: r.Simulated.Seconds(),
		Faults: r.Faults, Effects: r.Effects,
	}
	if r.Violation != nil {
		out.Violations = []seed.Violation{*r.Violation}
	}
	return out
}

// add adds the counts of other.
func (r *record) add(other record) {
	r.Seeds += other.Seeds
	r.Histories += other.Histories
	r.Operations += other.Operations
	r.Seconds += other.Seconds
	r.CPUSeconds += other.CPUSeconds
	r.Simulated += other.Simulated
	for name, count := range other.Faults {
		r.Faults[name] += count
	}
	for name, count := range other.Effects {
		r.Effects[name] += count
	}
	r.Violations = append(r.Violations, other.Violations...)
}

// rate returns the histories for each minute of processor time.
func (r *record) rate() float64 { return 60 * float64(r.Histories) / max(r.CPUSeconds, 0.001) }

// appendTo adds the record to a file as one line of JSON.
func (r record) appendTo(path string) error {
	for _, seconds := range []*float64{&r.Seconds, &r.CPUSeconds, &r.Simulated} {
		*seconds = math.Round(*seconds*10) / 10
	}
	line, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(append(line, '\n'))
	return errors.Join(err, f.Close())
}

// formatTables returns the sums of a file of runs as Markdown tables.
func formatTables(runs io.Reader) (string, error) {
	sum := newRecord()
	count := 0
	var violations string
	for lines := json.NewDecoder(runs); lines.More(); count++ {
		var r record
		if err := lines.Decode(&r); err != nil {
			return "", fmt.Errorf("run %d: %w", count+1, err)
		}
		sum.add(r)
		for _, v := range r.Violations {
			violations += fmt.Sprintf("| %s | %d | %d | %s | %s | %s |\n", r.Commit, v.Seed, v.History, v.Faults,
				v.Invariant, strings.ReplaceAll(v.Detail, "|", `\|`))
		}
	}
	text := "| Runs | Seeds | Histories | Checked operations | Simulated time | CPU time | Histories a minute and core | Violations |\n|--:|--:|--:|--:|--:|--:|--:|--:|\n"
	text += fmt.Sprintf("| %d | %d | %d | %d | %s | %s | %.0f | %d |\n", count, sum.Seeds, sum.Histories, sum.Operations,
		time.Duration(sum.Simulated)*time.Second, time.Duration(sum.CPUSeconds)*time.Second, sum.rate(), len(sum.Violations))
	text += formatCounts("Injected fault", sum.Faults) + formatCounts("Observed effect", sum.Effects)
	if violations != "" {
		text += "\n| Commit | Seed | History | Faults | Invariant | What was seen |\n|---|--:|--:|---|---|---|\n" + violations
	}
	return text, nil
}

func formatCounts(title string, counts map[string]int) string {
	text := "\n| " + title + " | Times |\n|---|--:|\n"
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		text += fmt.Sprintf("| %s | %d |\n", name, counts[name])
	}
	return text
}
