package loadgen

import (
	"fmt"
	"html"
	"html/template"
	"math"
	"strconv"
	"strings"
	"time"
)

// Plot is a line chart. A line has gaps at NaN values, and at non-positive values on a logarithmic axis.
type Plot struct {
	Title      string
	X, Y       string // axis labels
	LogX, LogY bool
	FormatX    func(float64) string // formats tick labels; nil: plain numbers
	FormatY    func(float64) string
	Lines      []Line
}

// Line is one line of a plot. X and Y have the same length.
type Line struct {
	Name string
	X, Y []float64
}

// Size and margins of a plot, in SVG units.
const (
	plotWidth, plotHeight                    = 720, 300
	plotLeft, plotRight, plotTop, plotBottom = 76, 16, 34, 58
)

// plotColours returns the Okabe-Ito palette, which is colour-blind safe on light and dark backgrounds.
func plotColours() []string {
	return []string{"#0072b2", "#d55e00", "#009e73", "#cc79a7", "#56b4e9", "#e69f00"}
}

// SVG renders the plot as a standalone SVG image without scripts.
func (p Plot) SVG() string {
	x, y := newAxis(p.LogX, !p.LogX), newAxis(p.LogY, !p.LogY)
	for _, l := range p.Lines {
		for i := range l.X {
			if x.canShow(l.X[i]) && y.canShow(l.Y[i]) {
				x.add(l.X[i])
				y.add(l.Y[i])
			}
		}
	}
	x.fitRange(false)
	y.fitRange(true)

	b := newCanvas(p.Title, plotLeft, plotHeight)
	p.drawGrid(b, x, y)

	colours := plotColours()
	at := plotLeft
	for i, l := range p.Lines {
		colour := colours[i%len(colours)]
		if d := svgPath(l, x, y); d != "" && len(l.X) == 1 {
			cx, cy := x.positionOf(l.X[0], plotLeft, plotWidth-plotRight), y.positionOf(l.Y[0], plotHeight-plotBottom, plotTop)
			b.printf(`<circle cx="%.1f" cy="%.1f" r="3" fill="%s"/>`+"\n", cx, cy, colour)
		} else if d != "" {
			b.printf(`<path class="l" stroke="%s" d="%s"/>`+"\n", colour, d)
		}
		b.printf(`<rect x="%d" y="%d" width="12" height="3" fill="%s"/><text x="%d" y="%d">%s</text>`+"\n",
			at, plotHeight-14, colour, at+16, plotHeight-9, html.EscapeString(l.Name))
		at += 34 + 7*len([]rune(l.Name))
	}

	b.printf("</svg>\n")
	return b.String()
}

// HTML returns the plot for use in a page. All text in it is escaped.
func (p Plot) HTML() template.HTML { return template.HTML(p.SVG()) }

// drawGrid draws the frame, ticks and axis labels.
func (p Plot) drawGrid(b *canvas, x, y *axis) {
	right, bottom := plotWidth-plotRight, plotHeight-plotBottom
	for _, v := range y.tickValues() {
		at := y.positionOf(v, bottom, plotTop)
		b.printf(`<line class="g" x1="%d" y1="%.1f" x2="%d" y2="%.1f"/><text x="%d" y="%.1f" text-anchor="end">%s</text>`+"\n",
			plotLeft, at, right, at, plotLeft-6, at+4, html.EscapeString(formatValue(p.FormatY, v)))
	}
	b.drawXTicks(x, p.FormatX, plotLeft, right, plotTop, bottom)
	b.printf(`<rect class="f" x="%d" y="%d" width="%d" height="%d"/>`+"\n", plotLeft, plotTop, right-plotLeft, bottom-plotTop)
	b.printf(`<text x="%d" y="%d" text-anchor="end">%s</text>`, right, bottom+29, html.EscapeString(p.X))
	b.printf(`<text x="14" y="%d" text-anchor="middle" transform="rotate(-90 14 %d)">%s</text>`+"\n", (plotTop+bottom)/2, (plotTop+bottom)/2, html.EscapeString(p.Y))
}

// canvas collects the elements of an SVG image.
type canvas struct{ strings.Builder }

// newCanvas starts an image and draws its title at the horizontal position titleX.
func newCanvas(title string, titleX, height int) *canvas {
	b := &canvas{}
	b.printf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img" font-family="system-ui, sans-serif" font-size="12">`, plotWidth, height)
	b.printf("<title>%s</title>\n", html.EscapeString(title))
	b.printf(`<style>text { fill: #333 } .g { stroke: #ccc } .f { stroke: #666; fill: none } .l { fill: none; stroke-width: 1.8; stroke-linejoin: round } ` +
		`@media (prefers-color-scheme: dark) { text { fill: #ddd } .g { stroke: #444 } .f { stroke: #999 } }</style>` + "\n")
	b.printf(`<text x="%d" y="16" font-weight="600">%s</text>`+"\n", titleX, html.EscapeString(title))
	return b
}

func (b *canvas) printf(format string, args ...any) { _, _ = fmt.Fprintf(b, format, args...) }

// drawXTicks draws a labelled vertical grid line for each tick of x.
func (b *canvas) drawXTicks(x *axis, format func(float64) string, left, right, top, bottom int) {
	for _, v := range x.tickValues() {
		at := x.positionOf(v, left, right)
		b.printf(`<line class="g" x1="%.1f" y1="%d" x2="%.1f" y2="%d"/><text x="%.1f" y="%d" text-anchor="middle">%s</text>`+"\n",
			at, top, at, bottom, at, bottom+15, html.EscapeString(formatValue(format, v)))
	}
}

func formatValue(format func(float64) string, v float64) string {
	if format == nil {
		return strconv.FormatFloat(v, 'g', 6, 64)
	}
	return format(v)
}

// svgPath returns the SVG path data for a line.
func svgPath(l Line, x, y *axis) string {
	var b strings.Builder
	command := 'M'
	for i := range l.X {
		if !x.canShow(l.X[i]) || !y.canShow(l.Y[i]) {
			command = 'M'
			continue
		}
		px, py := x.positionOf(l.X[i], plotLeft, plotWidth-plotRight), y.positionOf(l.Y[i], plotHeight-plotBottom, plotTop)
		_, _ = fmt.Fprintf(&b, "%c%.1f %.1f", command, px, py) // into memory
		command = 'L'
	}
	return b.String()
}

// axis maps values to coordinates.
type axis struct {
	log      bool
	min, max float64
}

func newAxis(log, zero bool) *axis {
	a := &axis{log: log, min: math.Inf(1), max: math.Inf(-1)}
	if zero {
		a.min = 0
		a.max = 0
	}
	return a
}

func (a *axis) canShow(v float64) bool {
	return math.Abs(v) < 1e100 && (!a.log || v > 1e-100) // false for NaN; the limits keep the range finite
}

func (a *axis) add(v float64) {
	a.min = min(a.min, v)
	a.max = max(a.max, v)
}

// fitRange sets the axis range from the added values. If room is set, it adds a margin at the top.
func (a *axis) fitRange(room bool) {
	switch {
	case a.min > a.max: // nothing was added
		a.min = 1
		a.max = 10
	case a.log && room:
		low, high := math.Floor(math.Log10(a.min)+1e-9), math.Ceil(math.Log10(a.max)-1e-9)
		a.min = math.Pow(10, low)
		a.max = math.Pow(10, max(high, low+1))
	case room:
		a.max *= 1.08
	}
	if a.min >= a.max {
		a.max = a.min + 1
	}
}

func (a *axis) positionOf(v float64, from, to int) float64 {
	share := (v - a.min) / (a.max - a.min)
	if a.log {
		share = math.Log(v/a.min) / math.Log(a.max/a.min)
	}
	return float64(from) + share*float64(to-from)
}

// tickValues returns up to about eight round values within the range, never negative zero.
func (a *axis) tickValues() (out []float64) {
	if a.log {
		every := max(1, int(math.Ceil(math.Log10(a.max/a.min)/8)))
		for e := int(math.Ceil(math.Log10(a.min) - 1e-9)); float64(e) <= math.Log10(a.max)+1e-9; e += every {
			out = append(out, math.Pow(10, float64(e)))
		}
		return out
	}
	step := math.Pow(10, math.Floor(math.Log10((a.max-a.min)/5)))
	for _, factor := range []float64{2, 2.5, 2} {
		if (a.max-a.min)/step <= 8 {
			break
		}
		step *= factor
	}
	for i := math.Ceil(a.min/step-1e-9) + 0; i*step <= a.max*(1+1e-9); i++ {
		out = append(out, i*step)
	}
	return out
}

// FormatMicroseconds formats microseconds in a suitable unit: 250 µs, 1.5 ms, 12 s.
func FormatMicroseconds(us float64) string {
	return FormatDuration(time.Duration(us * float64(time.Microsecond)))
}

// FormatDuration shows a duration with three digits: 250 µs, 1.53 ms, 12 s.
func FormatDuration(d time.Duration) string {
	unit, name := time.Microsecond, " µs"
	switch {
	case d >= time.Second:
		unit, name = time.Second, " s"
	case d >= time.Millisecond:
		unit, name = time.Millisecond, " ms"
	}
	v := float64(d) / float64(unit)
	decimals := 0
	switch {
	case v < 10:
		decimals = 2
	case v < 100:
		decimals = 1
	}
	text := strconv.FormatFloat(v, 'f', decimals, 64)
	if decimals > 0 {
		text = strings.TrimRight(strings.TrimRight(text, "0"), ".")
	}
	return text + name
}
