package main

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// column describes how to show one metric of a scaling benchmark on the performance page.
type column struct {
	metric, label string
	format        func(float64) string
	plot          bool
	unit          float64 // divisor for plotted values; 0 for none
}

// curveSection is the section of the performance page that shows one benchmark at increasing sizes.
type curveSection struct {
	Title, Text, Table, Skipped, Images string
	plots                               []curvePlot
}

type curvePlot struct {
	loadgen.Plot
	file string
}

func defaultColumns() []column {
	return []column{
		{"rate", "per second", formatGrouped, true, 0},
		{"cpu_us", "µs CPU", formatShort, false, 0},
		{"p50_us", "p50", loadgen.FormatMicroseconds, false, 0},
		{"p99_us", "p99", loadgen.FormatMicroseconds, true, 0},
		{"rss_bytes", "memory MiB", formatMiB, true, 1 << 20},
	}
}

// describeCurve returns the title, explanation and table columns for the named scaling benchmark.
func describeCurve(name string) (title, text string, columns []column) {
	switch name {
	case "connections":
		return "Connections", "Each connection requests one ES256 token after another. A few dozen connections are enough to keep the server's one CPU core fully busy. Once the server's CPU core is fully busy, more connections increase the latency but not the request rate. Each open connection uses some of the server's memory for buffers.", defaultColumns()
	case "simulated_connections":
		return "Simulated connections", "A whole node serves connections that exist only in its memory, so the limit of open files does not apply. The connections take turns to request an ES256 token, and 64 requests are under way at any time. The results leave out the kernel's work and memory for sockets, and TLS.", []column{
			{"cpu_us", "µs CPU", formatShort, true, 0},
			{"rss_bytes", "memory MiB", formatMiB, true, 1 << 20},
		}
	case "gateways":
		return "Gateways", "The load generator simulates the gateways, and each gateway keeps one long poll open. The load generator sends up to 20 revocations a second. *Delivery* is the time from the revocation request until a gateway has the revocation, measured over all gateways and revocations. The simulated gateways all compete for one core, so real gateways would get a revocation at least as fast as measured here. The column *µs CPU per revocation* is the node's CPU time to deliver one revocation to all gateways.", []column{
			{"told_p50_us", "delivery, p50", loadgen.FormatMicroseconds, false, 0},
			{"told_p99_us", "delivery, p99", loadgen.FormatMicroseconds, true, 0},
			{"cpu_us", "µs CPU per revocation", formatGrouped, false, 0},
			{"cpu_us_each", "µs CPU per gateway", formatShort, true, 0},
			{"rss_bytes", "memory MiB", formatMiB, true, 1 << 20},
		}
	case "clients":
		return "Clients", fmt.Sprintf("The load is spread over up to %s clients. Memory is measured on a node that was restarted after all clients were created.", formatGrouped(activeClients)), defaultColumns()
	case "tenants":
		milliseconds := func(v float64) string { return loadgen.FormatMicroseconds(v * 1000) }
		return "Tenants", fmt.Sprintf("Each tenant has %d clients. All token requests in this benchmark go to one tenant. Each page of a tenant list or client list has %d rows. The benchmark reads up to 100 pages of the tenant list and up to 100 pages of the client list. It reports the median time to read one page. The column *start* shows how long a node takes to start with the given number of tenants. The column *snapshot* shows how long it takes to download a backup over HTTP.", clientsEach, pageRows), append(defaultColumns(),
			column{"list_tenants_us", "page of tenants", loadgen.FormatMicroseconds, false, 0},
			column{"list_clients_us", "page of a tenant's clients", loadgen.FormatMicroseconds, false, 0},
			column{"ready_ms", "start", milliseconds, false, 0},
			column{"ready_cpu_ms", "start CPU time", milliseconds, false, 0},
			column{"snapshot_ms", "snapshot", milliseconds, false, 0},
			column{"snapshot_bytes", "snapshot MiB", formatMiB, false, 0})
	case "opaque_tokens":
		return "Live opaque tokens", fmt.Sprintf("The benchmark requests opaque tokens over %d connections, and the node commits each token to disk. The benchmark then introspects each issued token in turn, which is the worst access pattern for a cache.", writeConnections), append(defaultColumns(), column{"issued_per_second", "issued a second", formatGrouped, false, 0})
	case "revocations":
		return "Live revocations", "In this benchmark, each revocation covers a single token, which is the kind of revocation that needs the least memory. The benchmark introspects valid opaque tokens, and the node checks each token against the stored revocations. The gateway in this benchmark is Keyraft's Go package, running inside the load generator. The table shows how long the gateway takes to load the revocations, its memory per revocation, and how fast it validates a cached token.", append(defaultColumns(),
			column{"gateway_sync_ms", "gateway loads in", func(v float64) string { return loadgen.FormatMicroseconds(v * 1000) }, false, 0},
			column{"gateway_bytes_each", "bytes each", formatShort, false, 0},
			column{"gateway_validate_rate", "gateway validations a second", formatGrouped, false, 0},
			column{"gateway_validate_p99_us", "gateway p99", func(v float64) string { return formatShort(v) + " µs" }, false, 0})
	}
	return name, "", defaultColumns()
}

// formatSize formats an axis label, such as 100, 10k or 1M.
func formatSize(v float64) string {
	for _, unit := range []struct {
		name string
		of   float64
	}{{"M", 1e6}, {"k", 1e3}} {
		if v >= unit.of {
			return strconv.FormatFloat(v/unit.of, 'f', -1, 64) + unit.name
		}
	}
	return strconv.FormatFloat(v, 'f', -1, 64)
}

// curveSections builds the text, table and plots for each benchmark that was run at increasing sizes.
func (p page) curveSections() (out []curveSection) {
	if p.Curves == nil {
		return nil
	}
	for _, c := range p.Curves.Curves {
		title, text, columns := describeCurve(c.Name)
		g := curveSection{Title: title, Text: text, Skipped: c.Skipped}
		names := []string{strings.ToLower(title) + ":"}
		for _, col := range columns {
			names = append(names, col.label+":")
		}
		var b strings.Builder
		b.WriteString(tableHeader(names...))
		for _, at := range c.Points {
			line := []string{formatGrouped(float64(at.N))}
			for _, col := range columns {
				text := ""
				if v, ok := at.Figures[col.metric]; ok {
					text = col.format(v)
				}
				line = append(line, text)
			}
			b.WriteString(tableRow(line...))
		}
		g.Table = strings.TrimRight(b.String(), "\n")
		var images []string
		for _, col := range columns {
			if !col.plot {
				continue
			}
			plot := curvePlot{Plot: loadgen.Plot{Title: title + ": " + col.label, X: strings.ToLower(title), Y: col.label, LogX: true, FormatX: formatSize, FormatY: col.format}, file: "scale_" + c.Name + "_" + strings.ReplaceAll(col.metric, "_us", "") + ".svg"}
			line := loadgen.Line{Name: col.label}
			for _, at := range c.Points {
				if v, ok := at.Figures[col.metric]; ok {
					line.X, line.Y = append(line.X, float64(at.N)), append(line.Y, v/max(1, col.unit))
				}
			}
			if col.unit > 0 {
				plot.FormatY = nil
			}
			plot.Lines = []loadgen.Line{line}
			g.plots = append(g.plots, plot)
			images = append(images, fmt.Sprintf("![%s](%s/%s)", plot.Title, p.dir, plot.file))
		}
		g.Images = strings.Join(images, "\n")
		out = append(out, g)
	}
	return out
}

// lastPoints returns the named scaling benchmark's results at the two largest sizes that have the given
// metric. ok is false if there are fewer than two.
func (p page) lastPoints(name, figure string) (before, last point, ok bool) {
	if p.Curves == nil {
		return before, last, false
	}
	for _, c := range p.Curves.Curves {
		if c.Name != name {
			continue
		}
		var have []point
		for _, at := range c.Points {
			if _, ok := at.Figures[figure]; ok {
				have = append(have, at)
			}
		}
		if len(have) < 2 {
			return before, last, false
		}
		return have[len(have)-2], have[len(have)-1], true
	}
	return before, last, false
}

// marginalCost returns the growth of the metric figure per added item, such as a client, between the two
// largest data set sizes of the named benchmark. at is the largest size. ok is false if data is missing or
// the metric did not grow.
func (p page) marginalCost(name, figure string) (each float64, at int, ok bool) {
	before, last, ok := p.lastPoints(name, figure)
	if !ok || last.N == before.N {
		return 0, 0, false
	}
	each = (last.Figures[figure] - before.Figures[figure]) / float64(last.N-before.N)
	return each, last.N, each > 0
}

const (
	million   = 1e6
	busy      = 0.6  // average core utilization; the rest is reserved for peaks and a failed node
	wireBytes = 1200 // one JWT request and response, with HTTP, TCP and Ethernet headers
	gibi      = 1 << 30
)

// capacityModel returns the page section that extrapolates the results to larger loads.
func (p page) capacityModel() string {
	var b strings.Builder
	say := func(format string, args ...any) { _, _ = fmt.Fprintf(&b, format, args...) } // cannot fail
	p.modelCPU(say)
	p.modelGrowth(say)
	return strings.TrimRight(b.String(), "\n")
}

// modelCPU writes the section of the performance page that estimates the cores and nodes needed for a million
// requests a second. It prints with the printf-style function say.
func (p page) modelCPU(say func(string, ...any)) {
	say("**One million requests a second.** At this rate, a cluster needs one fully loaded core for every microsecond of CPU time that a request takes. A fully loaded core cannot respond quickly, so our capacity estimates assume an average core utilization of %g. The estimates assume cores like those of the benchmark machine, and a load that is spread evenly over the nodes. Our capacity estimates assume that throughput grows linearly with the number of cores. We measured only two cores (`jwt_two_cores`), but JWT requests share no lock that would limit the use of more cores. The table below leaves out TLS; the [cost model](benchmarking.md#a-million-tokens-a-second) includes it.\n\n", busy)
	say("%s", tableHeader("a million a second of", "µs CPU each:", "busy cores:", "cores needed:", "as nodes of 32 cores:"))
	for _, row := range []string{"jwt_client_credentials_es256", "jwt_client_credentials_eddsa", "jwt_client_credentials_rs256", "introspect_linearizable", "opaque_issue_1voter"} {
		cpu, ok := p.rowMedian(row, "cpu_us")
		if !ok {
			continue
		}
		have := math.Ceil(cpu / busy)
		nodes := formatGrouped(math.Ceil(have / 32))
		if row == "opaque_issue_1voter" {
			nodes = "see below"
		}
		say("%s", tableRow(describeMetric(row), formatShort(cpu), formatGrouped(math.Ceil(cpu)), formatGrouped(have), nodes))
	}
	say("\nIssuing a JWT needs no Raft write, so each added node increases the JWT throughput. To issue more JWTs, keep three voting nodes and add non-voting nodes. A million requests a second need about %.0f Gbit/s, at %d bytes per request and response, including headers.\n\n", million*wireBytes*8/1e9, wireBytes)
	if cpu, ok := p.rowMedian("opaque_issue_1voter", "cpu_us"); ok {
		rate, _ := p.rowMedian("opaque_issue_1voter", "rate")
		say("More nodes cannot raise the rate of opaque tokens without limit, because each opaque token is written to the Raft log. A cluster has one Raft log, which one leader writes and every node applies in order. A single core that handled HTTP, the Raft log and the database issued %s tokens a second. Other cores and nodes can take over the HTTP work, but the Raft log must still be written one entry after another. At the measured rate, a million opaque tokens a second would need %s clusters, split by client or by region. For very high token rates, use JWTs: Keyraft can revoke them too, and does not have to store them.\n\n", formatGrouped(math.Round(rate)), formatGrouped(math.Ceil(million/max(1, rate))))
		if syncs, ok := p.rowMedian("sync", "rate"); ok {
			say("The disk determines the latency of a commit. The benchmark machine's disk did %s syncs a second, and each sync committed %s tokens on average. A faster disk lowers the latency of an opaque token, but not its CPU time (%s µs).\n\n", formatGrouped(math.Round(syncs)), formatShort(rate/max(1, syncs)), formatShort(cpu))
		}
	}
}

// modelGrowth writes the section of the performance page that estimates how many clients, tokens,
// revocations, connections and gateways a node can handle. It prints with the printf-style function say.
func (p page) modelGrowth(say func(string, ...any)) {
	if p.Curves == nil {
		say("%s\n", noCapacityText)
		return
	}
	say("%s The following figures are extrapolated from the two largest sizes of each benchmark:\n\n", capacityLead)
	for _, grows := range []struct{ name, figure, says string }{
		{"clients", "rss_bytes", "A client takes %s bytes of a node's memory, so %s fit into 8 GiB of memory"},
		{"opaque_tokens", "rss_bytes", "An unexpired opaque token is stored on disk and takes at most %s bytes of a node's memory, including caches. At least %s opaque tokens fit into 8 GiB"},
		{"revocations", "rss_bytes", "An unexpired revocation takes %s bytes of a node's memory, so %s fit into 8 GiB"},
		{"revocations", "gateway_bytes", "By default, a gateway holds at most 20 million revocations (the setting `MaxRevocations`). An unexpired revocation takes %s bytes of a gateway's memory, so %s fit into 2 GiB"},
		{"connections", "rss_bytes", "A node normally reaches its connection limit (`limits.concurrency`) before it runs out of memory. An open connection takes %s bytes of a node's memory, so %s connections fit into 8 GiB"},
	} {
		each, at, ok := p.marginalCost(grows.name, grows.figure)
		if !ok {
			continue
		}
		room := 8.0 * gibi
		if grows.figure == "gateway_bytes" {
			room = 2 * gibi
		}
		say("- "+grows.says+" (extrapolated from a test with %s).\n", formatGrouped(math.Round(each)), formatApprox(room/each), formatGrouped(float64(at)))
	}
	if _, last, ok := p.lastPoints("gateways", "cpu_us_each"); ok {
		each := last.Figures["cpu_us_each"]
		say("- Delivering one revocation to one gateway takes %s µs of a node's CPU time with %s gateways. One core can send a revocation to a gateway %s times a second, enough for %s gateways that each receive 10 revocations a second. A real cluster can serve more gateways than a single core can, because gateways poll different nodes and one response can carry several revocations.\n", formatShort(each), formatGrouped(float64(last.N)), formatApprox(million/each), formatApprox(million/each/10))
	}
	if before, last, ok := p.lastPoints("connections", "cpu_us"); ok {
		say("- From %s to %s connections the CPU time of a request went from %s to %s µs. Throughput is limited by the CPU core, not by the number of connections.\n", formatGrouped(float64(before.N)), formatGrouped(float64(last.N)), formatShort(before.Figures["cpu_us"]), formatShort(last.Figures["cpu_us"]))
	}
}

// formatApprox formats v rounded to two significant digits.
func formatApprox(v float64) string {
	if v <= 0 || math.IsInf(v, 0) || math.IsNaN(v) {
		return "?"
	}
	if v < 10 {
		return strconv.FormatFloat(v, 'g', 2, 64)
	}
	step := math.Pow(10, math.Floor(math.Log10(v))-1)
	return formatGrouped(math.Round(math.Round(v/step) * step))
}
