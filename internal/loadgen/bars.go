package loadgen

import (
	"html"
)

// Bars is a horizontal bar chart whose axis starts at zero.
type Bars struct {
	Title  string
	X      string               // axis label
	Format func(float64) string // formats values and ticks; nil: plain numbers
	Bars   []Bar
}

// Bar is one entry of a bar chart. NaN and negative values are not drawn.
type Bar struct {
	Name      string
	Value     float64
	Highlight bool // use the accent colour
}

const (
	barsLeft, barsRight, barsTop, barsBottom, barHeight = 180, 56, 30, 40, 24
)

// SVG renders the chart as a standalone SVG image.
func (c Bars) SVG() string {
	x := newAxis(false, true)
	for _, bar := range c.Bars {
		if x.canShow(bar.Value) && bar.Value >= 0 {
			x.add(bar.Value)
		}
	}
	x.fitRange(true)

	bottom := barsTop + barHeight*len(c.Bars)
	right := plotWidth - barsRight
	b := newCanvas(c.Title, 8, bottom+barsBottom)
	b.drawXTicks(x, c.Format, barsLeft, right, barsTop, bottom)

	colours := plotColours()
	for i, bar := range c.Bars {
		at := barsTop + i*barHeight
		b.printf(`<text x="%d" y="%d" text-anchor="end">%s</text>`+"\n", barsLeft-8, at+16, html.EscapeString(bar.Name))
		if !x.canShow(bar.Value) || bar.Value < 0 {
			continue
		}
		colour := colours[0]
		if bar.Highlight {
			colour = colours[1]
		}
		end := x.positionOf(bar.Value, barsLeft, right)
		b.printf(`<rect x="%d" y="%d" width="%.1f" height="%d" fill="%s"/><text x="%.1f" y="%d">%s</text>`+"\n",
			barsLeft, at+4, end-barsLeft, barHeight-8, colour, end+6, at+16, html.EscapeString(formatValue(c.Format, bar.Value)))
	}

	b.printf(`<line class="f" x1="%d" y1="%d" x2="%d" y2="%d"/><text x="%d" y="%d" text-anchor="end">%s</text>`+"\n</svg>\n",
		barsLeft, barsTop, barsLeft, bottom, right, bottom+31, html.EscapeString(c.X))
	return b.String()
}
