package main

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/loadtest/peers"
)

// pageFigures formats results for the page's template and plots.
type pageFigures struct {
	*page
	err error // set once a figure is missing
}

func (f *pageFigures) median(row, metric string) float64 {
	v := f.Medians[row][metric]
	if v <= 0 {
		f.err = fmt.Errorf("the results have no %s for %s; measure again: make performance", metric, row)
	}
	return v
}

// perCore returns the requests per second of CPU time, rounded as they are printed.
func (f *pageFigures) perCore(row string) float64 {
	return roundFigure(1e6 / f.median(row, "cpu_us"))
}

// PerCore formats the requests of a benchmark per second of CPU time.
func (f *pageFigures) PerCore(row string) string { return formatGrouped(f.perCore(row)) }

// Ratio formats the quotient of what PerCore prints for row and for peer.
func (f *pageFigures) Ratio(row, peer string) string {
	return fmt.Sprintf("%.1f", f.perCore(row)/f.perCore(peer))
}

// fastestPeer returns the other server that needs the least CPU time for a benchmark of Keyraft, and its own benchmark.
func (f *pageFigures) fastestPeer(row string) (title, fastest string) {
	forEachWorkload(options{peers: "all"}, func(p *peers.Peer, w peerWorkload) {
		theirs := peerRow(p, w)
		if w.row == row && f.Medians[theirs] != nil && (fastest == "" || f.perCore(theirs) > f.perCore(fastest)) {
			title, fastest = p.Title, theirs
		}
	})
	if fastest == "" {
		f.err = fmt.Errorf("the results have no other server for %s; measure again: make performance", row)
		return "", row
	}
	return title, fastest
}

// FastestPeer formats the name and the rate of the fastest other server.
func (f *pageFigures) FastestPeer(row string) string {
	title, fastest := f.fastestPeer(row)
	return title + ", with " + f.PerCore(fastest)
}

// Lead formats how many times as many requests Keyraft serves as the fastest other server.
func (f *pageFigures) Lead(row string) string {
	_, fastest := f.fastestPeer(row)
	return f.Ratio(row, fastest)
}

// Sizing formats two cells: the CPU time of a token, and the nodes that a million a second need. newConnections is the
// share of the tokens that come over a new connection with the benchmark's handshake; the others come over an open one.
func (f *pageFigures) Sizing(row string, newConnections float64) string {
	const cores, load = 32, 0.6
	if f.Small && f.Medians[row] == nil {
		return "not measured | not measured"
	}
	cost := roundFigure(newConnections*f.median(row, "cpu_us") + (1-newConnections)*f.median("tls_kept", "cpu_us"))
	return fmt.Sprintf("%s | %.0f", formatGrouped(cost), math.Ceil(cost/(cores*load)))
}

// PeerTable formats the comparison with the other servers as Markdown.
func (f *pageFigures) PeerTable() string {
	table := "| Request | Keyraft |"
	for _, p := range peers.All() {
		table += " " + p.Title + " |"
	}
	table += "\n|---|---:|" + strings.Repeat("---:|", len(peers.All()))
	for _, w := range peerWorkloads() {
		if f.Medians[w.row] == nil {
			continue
		}
		table += fmt.Sprintf("\n| %s | **%s** |", w.title, f.PerCore(w.row))
		for _, p := range peers.All() {
			cell := "not measured"
			if row := peerRow(p, w); f.Medians[row] != nil {
				cell = fmt.Sprintf("%s (%s×)", f.PerCore(row), f.Ratio(w.row, row))
			}
			table += " " + cell + " |"
		}
	}
	return table
}

// Value formats a metric without its unit.
func (f *pageFigures) Value(row, metric string) string {
	return formatGrouped(roundFigure(f.median(row, metric)))
}

// Time formats a metric whose name ends in _us or _ms.
func (f *pageFigures) Time(row, metric string) string {
	v := f.median(row, metric)
	if strings.HasSuffix(metric, "_ms") {
		v *= 1000
	}
	return loadgen.FormatMicroseconds(v)
}

func (f *pageFigures) requestsChart() loadgen.Bars {
	return loadgen.Bars{Title: "What one core serves", X: "requests per second of CPU time", Format: formatGrouped, Bars: []loadgen.Bar{
		{Name: "Introspection", Value: f.perCore("introspect_linearizable")},
		{Name: "Opaque token", Value: f.perCore("opaque_issue_1voter")},
		{Name: "ES256 JWT (the default)", Value: f.perCore("jwt_client_credentials_es256"), Highlight: true},
		{Name: "Refresh, with an ID token", Value: f.perCore("refresh_rotate")},
		{Name: "RS256 JWT", Value: f.perCore(rs256Row)},
		{Name: "RS256 JWT, without OpenSSL", Value: f.perCore(inGoRow)},
	}}
}

func (f *pageFigures) gatewaysPlot() loadgen.Plot {
	line := func(name, metric string) loadgen.Line {
		l := loadgen.Line{Name: name}
		for _, p := range f.Gateways {
			l.X = append(l.X, float64(p.N))
			l.Y = append(l.Y, p.Figures[metric]/1000)
		}
		return l
	}
	return loadgen.Plot{
		Title: "Time until a gateway has a revocation", X: "gateways polling one node", Y: "milliseconds", LogX: true,
		Lines: []loadgen.Line{line("median", "told_p50_us"), line("99th percentile", "told_p99_us")},
	}
}

func (f *pageFigures) actsPlot() loadgen.Plot {
	plot := loadgen.Plot{Title: "CPU time of an administrator's act", X: "applications in the tenant", Y: "milliseconds", LogX: true}
	for _, act := range plottedActs {
		line := loadgen.Line{Name: act.title}
		for _, p := range f.Acts {
			line.X = append(line.X, float64(p.N))
			line.Y = append(line.Y, p.Figures[act.row]/1000)
		}
		plot.Lines = append(plot.Lines, line)
	}
	return plot
}

// roundFigure rounds v to three significant digits.
func roundFigure(v float64) float64 {
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'g', 3, 64), 64) // it parses whatever FormatFloat writes
	return v
}

// formatGrouped is like formatShort, with thousands separators.
func formatGrouped(v float64) string {
	text := formatShort(v)
	for i := len(text) - 3; v >= 1000 && i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// formatShort formats v with three significant digits, or as an integer from 1000 on.
func formatShort(v float64) string {
	if v >= 999.5 {
		return strconv.FormatFloat(v, 'f', 0, 64)
	}
	return strconv.FormatFloat(v, 'g', 3, 64)
}
