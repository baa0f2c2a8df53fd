package main

import (
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"
)

// width is the column at which timings are right-aligned.
const width = 72

// screen prints the demo's output. It is not safe for concurrent use.
type screen struct {
	w      io.Writer
	colour bool
	act    int
}

func newScreen(w io.Writer, colour bool) *screen { return &screen{w: w, colour: colour} }

// Terminal style codes (ECMA-48 §8.3.117).
const (
	bold, dim, red, green, yellow, cyan = "1", "2", "31", "32", "33", "36"
)

func (s *screen) withStyle(how, text string) string {
	if !s.colour {
		return text
	}
	return "\x1b[" + how + "m" + text + "\x1b[0m"
}

func (s *screen) printLine(text string) { _, _ = fmt.Fprintln(s.w, text) } // a failed write has no reader to report to

// printTitle prints the demo's title and subtitle.
func (s *screen) printTitle(text, below string) {
	s.printLine("\n  " + s.withStyle(bold, text))
	s.printLine("  " + s.withStyle(dim, below) + "\n")
}

// printSection prints the next numbered section heading.
func (s *screen) printSection(text string) {
	s.act++
	s.printLine(fmt.Sprintf("\n  %s  %s", s.withStyle(cyan, fmt.Sprint(s.act)), s.withStyle(bold, text)))
}

// printStep prints a successful step with a right-aligned value, such as its duration.
func (s *screen) printStep(text, figure string) {
	pad := max(2, width-6-utf8.RuneCountInString(text)-utf8.RuneCountInString(figure))
	s.printLine("     " + s.withStyle(green, "✓") + " " + text + strings.Repeat(" ", pad) + s.withStyle(yellow, figure))
}

// printFault prints a fault that the demo injects into the cluster.
func (s *screen) printFault(text string) {
	s.printLine("     " + s.withStyle(red, "✗") + " " + s.withStyle(bold, text))
}

// printNote prints a dimmed remark.
func (s *screen) printNote(text string) { s.printLine("  " + s.withStyle(dim, text)) }

// formatDuration formats d in milliseconds or seconds, with about three digits.
func formatDuration(d time.Duration) string {
	switch {
	case d < time.Millisecond:
		return fmt.Sprintf("%.2f ms", d.Seconds()*1e3)
	case d < 100*time.Millisecond:
		return fmt.Sprintf("%.1f ms", d.Seconds()*1e3)
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%.2f s", d.Seconds())
}
