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
	// maxGrowth is the share by which the memory in the last third of the run may exceed its highest level before.
	maxGrowth = 0.05

	// There is a sample for each second. Medians hide the short peaks of password hashes and garbage.
	samplesPerPoint = 30
	samplesPerLevel = 300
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
	return repeat(ctx, time.Second, func(int) error {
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
	plot := loadgen.Plot{Title: "Resident memory during the soak", X: "minutes", Y: "MiB"}
	for _, line := range m.lines {
		line.X = medians(line.X, samplesPerPoint)
		line.Y = medians(line.Y, samplesPerPoint)
		plot.Lines = append(plot.Lines, line)
	}
	return plot
}

// judge prints the memory of each process, and returns an error if one has grown by more than maxGrowth. It compares
// the highest levels, because a node's memory swings by more than that between two snapshots.
func (m *memory) judge() (err error) {
	for _, line := range m.lines {
		levels := medians(line.Y, samplesPerLevel)
		fmt.Printf("%s, MiB for each five minutes: %.0f\n", line.Name, levels)
		lastThird := 2 * len(levels) / 3
		if before, last := slices.Max(levels[:lastThird]), slices.Max(levels[lastThird:]); last > before*(1+maxGrowth) {
			err = errors.Join(err, fmt.Errorf("the memory of the %s keeps growing, from %.0f to %.0f MiB", line.Name, before, last))
		}
	}
	return err
}

// medians returns the median of every n values. A rest of less than half as many is left out.
func medians(values []float64, n int) (all []float64) {
	for chunk := range slices.Chunk(values, n) {
		if len(chunk) >= n/2 {
			all = append(all, slices.Sorted(slices.Values(chunk))[len(chunk)/2])
		}
	}
	return all
}
