package main

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"
)

// progress reports the progress of a slow operation on standard error, starting after two seconds. It redraws
// one line on a terminal and prints periodic lines otherwise.
type progress struct {
	what   string
	total  int64 // expected bytes; 0 if unknown or not counted
	done   atomic.Int64
	status atomic.Pointer[string] // optional status text
	quit   chan struct{}
	ended  chan struct{}
}

// pace holds the timing of a progress line. delay is the wait before the first output. redraw is the interval
// for updating the line in place, and repeat is the interval for printing new lines instead.
type pace struct{ delay, redraw, repeat time.Duration }

func defaultPace() pace {
	return pace{delay: 2 * time.Second, redraw: 250 * time.Millisecond, repeat: 5 * time.Second}
}

// startProgress starts printing a progress line labeled what. The caller must call stop on the result, which
// waits for the final output.
func (c console) startProgress(what string, total int64) *progress {
	pr := &progress{what: what, total: total, quit: make(chan struct{}), ended: make(chan struct{})}
	go pr.run(c.Err, c.Redraw, c.Progress)
	return pr
}

func (pr *progress) stop() {
	close(pr.quit)
	<-pr.ended
}

func (pr *progress) run(w io.Writer, redraw bool, p pace) {
	defer close(pr.ended)
	if p == (pace{}) {
		return
	}
	begun := time.Now()
	timer := time.NewTimer(p.delay)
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
				timer.Reset(p.redraw)
			} else {
				_, _ = io.WriteString(w, line+"\n")
				timer.Reset(p.repeat)
			}
			shown = true
		}
	}
}

func (pr *progress) formatLine(since time.Duration) string {
	line := fmt.Sprintf("keyraft: %s, %s", pr.what, since.Round(time.Second))
	done := pr.done.Load()
	switch {
	case done > 0 && pr.total > 0:
		line += fmt.Sprintf(", %s of %s (%d %%)", humanBytes(done), humanBytes(pr.total), min(100, done*100/pr.total))
	case done > 0:
		line += ", " + humanBytes(done)
	}
	if word := pr.status.Load(); word != nil {
		line += ", " + *word
	}
	return line
}

// setStatus sets a short status text on the progress line.
func (pr *progress) setStatus(word string) { pr.status.Store(&word) }

// wrapReader returns a reader that counts the bytes read from r as progress. It runs the callback after each
// read, for example to reset an idle timeout.
func (pr *progress) wrapReader(r io.Reader, alive func()) io.Reader {
	return countingReader{r, pr, alive}
}

type countingReader struct {
	r     io.Reader
	pr    *progress
	alive func() // called after each read
}

func (c countingReader) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.pr.done.Add(int64(n))
	c.alive()
	return n, err
}

// humanBytes writes a size with one decimal: "3.4 MiB".
func humanBytes(n int64) string {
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
