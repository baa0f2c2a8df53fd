// Package progress shows how far a slow command has come.
package progress

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"
)

// Line reports the progress of a slow operation on standard error, starting after two seconds. It redraws
// one line on a terminal and prints periodic lines otherwise.
type Line struct {
	what   string
	total  int64 // expected bytes; 0 if unknown or not counted
	done   atomic.Int64
	status atomic.Pointer[string] // optional status text
	quit   chan struct{}
	ended  chan struct{}
}

// Pace holds the timing of a progress line. Delay is the wait before the first output. Redraw is the interval
// for updating the line in place, and Repeat is the interval for printing new lines instead.
type Pace struct {
	Delay, Redraw, Repeat time.Duration

	printed *atomic.Pointer[time.Time] // when the last new line appeared; see takeTurn
}

// DefaultPace keeps quick commands silent.
func DefaultPace() Pace {
	return Pace{Delay: 2 * time.Second, Redraw: 250 * time.Millisecond, Repeat: 5 * time.Second, printed: new(atomic.Pointer[time.Time])}
}

// takeTurn reports whether a new line may appear now. Operations that are slow together would otherwise print one each.
func (p Pace) takeTurn() bool {
	if p.printed == nil {
		return true
	}
	last := p.printed.Load()
	return (last == nil || time.Since(*last) >= p.Repeat) && p.printed.CompareAndSwap(last, new(time.Now()))
}

// Start starts printing a progress line labeled what. The caller must call Stop on the result, which
// waits for the final output.
func Start(w io.Writer, redraw bool, p Pace, what string, total int64) *Line {
	pr := &Line{what: what, total: total, quit: make(chan struct{}), ended: make(chan struct{})}
	go pr.run(w, redraw, p)
	return pr
}

// Stop ends the output. Call it once.
func (pr *Line) Stop() {
	close(pr.quit)
	<-pr.ended
}

func (pr *Line) run(w io.Writer, redraw bool, p Pace) {
	defer close(pr.ended)
	if p == (Pace{}) {
		return
	}

	begun := time.Now()
	timer := time.NewTimer(p.Delay)
	defer timer.Stop()
	shown := false
	for {
		select {
		case <-pr.quit:
			if shown && redraw {
				_, _ = io.WriteString(w, "\r\x1b[K") // progress output is best effort
			}
			return
		case <-timer.C:
			line := pr.formatLine(time.Since(begun))
			if redraw {
				_, _ = io.WriteString(w, "\r\x1b[K"+line)
				timer.Reset(p.Redraw)
			} else {
				if p.takeTurn() {
					_, _ = io.WriteString(w, line+"\n")
				}
				timer.Reset(p.Repeat)
			}
			shown = true
		}
	}
}

func (pr *Line) formatLine(since time.Duration) string {
	line := fmt.Sprintf("keyraft: %s, %s", pr.what, since.Round(time.Second))
	done := pr.done.Load()
	switch {
	case done > 0 && pr.total > 0:
		line += fmt.Sprintf(", %s of %s (%d %%)", FormatBytes(done), FormatBytes(pr.total), min(100, done*100/pr.total))
	case done > 0:
		line += ", " + FormatBytes(done)
	}
	if word := pr.status.Load(); word != nil {
		line += ", " + *word
	}
	return line
}

// SetStatus sets a short status text on the progress line.
func (pr *Line) SetStatus(word string) { pr.status.Store(&word) }

// WrapReader returns a reader that counts the bytes read from r as progress. It runs the callback after each
// read, for example to reset an idle timeout.
func (pr *Line) WrapReader(r io.Reader, alive func()) io.Reader {
	return countingReader{r, pr, alive}
}

type countingReader struct {
	r     io.Reader
	pr    *Line
	alive func() // called after each read
}

func (c countingReader) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.pr.done.Add(int64(n))
	c.alive()
	return n, err
}

// FormatBytes writes a size with one decimal: "3.4 MiB".
func FormatBytes(n int64) string {
	const units = "KMGTPE"
	if n < 1024 {
		return fmt.Sprintf("%d B", n)
	}
	value, unit := float64(n)/1024, 0
	for value >= 1024 && unit < len(units)-1 {
		value, unit = value/1024, unit+1
	}
	return fmt.Sprintf("%.1f %ciB", value, units[unit])
}
