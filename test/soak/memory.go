package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
)

const (
	// minJudged is the shortest run whose first third is enough to fill the caches and the log.
	minJudged = 45 * time.Minute
	// maxGrowth is the share by which the memory may grow from the second third of the run to the last.
	maxGrowth = 0.05
)

// memory records the resident memory of the processes that never restart, in MiB by minutes.
type memory struct {
	pids  []int
	lines []loadgen.Line
}

func newMemory(c *cluster) *memory {
	return &memory{
		pids:  []int{c.Nodes[0].Proc.PID(), c.gateways[0].process.PID()},
		lines: []loadgen.Line{{Name: "node"}, {Name: "gateway"}},
	}
}

// watch takes samples until ctx ends. The other methods must wait for that.
func (m *memory) watch(ctx context.Context) error {
	began := time.Now()
	return repeat(ctx, 15*time.Second, func(int) error {
		for i, pid := range m.pids {
			bytes, _, err := (&loadgen.Process{PID: pid}).ReadMemory()
			if err != nil {
				return fmt.Errorf("read the memory of the %s: %w", m.lines[i].Name, err)
			}
			m.lines[i].X = append(m.lines[i].X, time.Since(began).Minutes())
			m.lines[i].Y = append(m.lines[i].Y, float64(bytes)/(1<<20))
		}
		return nil
	})
}

func (m *memory) plot() loadgen.Plot {
	return loadgen.Plot{Title: "Resident memory during the soak", X: "minutes", Y: "MiB", Lines: m.lines}
}

// judge prints the memory of each process, and returns an error if one has grown by more than maxGrowth.
func (m *memory) judge() (err error) {
	for _, line := range m.lines {
		third := len(line.Y) / 3
		middle, last := median(line.Y[third:2*third]), median(line.Y[2*third:])
		fmt.Printf("%s: %.1f MiB in the second third of the run, and %.1f MiB in the last\n", line.Name, middle, last)
		if last > middle*(1+maxGrowth) {
			err = errors.Join(err, fmt.Errorf("the memory of the %s keeps growing", line.Name))
		}
	}
	return err
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
