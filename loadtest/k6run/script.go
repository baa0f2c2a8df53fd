package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

// script is a k6 script with the parameters for a short run. Environment variables override them.
type script struct {
	name  string
	short map[string]string
}

// allScripts returns all scripts in run order. Together they take about a minute.
func allScripts() []script {
	return []script{
		{"client-credentials-jwt", map[string]string{"DURATION": "6s", "RATE": "100", "VUS": "10"}},
		{"client-credentials-opaque", map[string]string{"DURATION": "6s", "RATE": "50", "VUS": "10"}},
		{"login", map[string]string{"DURATION": "6s", "RATE": "4", "VUS": "10", "USERS": "4"}},
		{"introspection", map[string]string{"DURATION": "6s", "RATE": "100", "VUS": "10", "TOKENS": "5"}},
		{"gateways", map[string]string{"DURATION": "6s", "RATE": "3", "VUS": "5", "GATEWAYS": "30", "WAIT": "5s"}},
		{"mixed-day", map[string]string{"DURATION": "12s", "RATE": "60", "VUS": "5", "GATEWAYS": "5", "TOKENS": "5"}},
		{"spike", map[string]string{"DURATION": "9s", "RATE": "20", "SPIKE": "5", "VUS": "10", "TOKENS": "5"}},
		{"soak", map[string]string{"DURATION": "6s", "RATE": "40", "VUS": "10", "GATEWAYS": "5", "TOKENS": "5"}},
	}
}

func scriptNames() (out []string) {
	for _, s := range allScripts() {
		out = append(out, s.name)
	}
	return out
}

// outcome is how a run of k6 ended.
type outcome string

const (
	held        outcome = "held"        // all thresholds passed
	crossed     outcome = "crossed"     // a threshold failed
	refused     outcome = "refused"     // server unreachable or credential invalid
	interrupted outcome = "interrupted" // by a signal
	broken      outcome = "broken"      // the script or k6 itself failed
)

// outcomeOf maps a k6 exit code (see k6's errext/exitcodes) to an outcome.
func outcomeOf(code int) outcome {
	switch code {
	case 0:
		return held
	case 99: // ThresholdsHaveFailed
		return crossed
	case 108: // ScriptAborted: loadtest/lib/keyraft.js calls test.abort for this alone
		return refused
	case 105: // ExternalAbort
		return interrupted
	}
	return broken
}

// teardownTimeout limits the time that k6 has for teardown and summary after a signal.
const teardownTimeout = 30 * time.Second

// k6Run runs one script with k6 and returns its result.
func (o *options) k6Run(ctx context.Context, s script, nodes *proc.Cluster) *result {
	files := filepath.Join(nodes.Dir, "k6", s.name)
	summary, record := files+".json", files+".ndjson"
	k6, err := proc.Start(proc.Spec{
		Bin:  o.k6,
		Args: []string{"run", "--quiet", "--no-color", "--log-format", "json", "--address", "", o.scriptPath(s)},
		Env:  append(o.k6Env(s, nodes), "SUMMARY="+summary, "K6_WEB_DASHBOARD_RECORD="+record),
		Log:  files + ".log",
	})
	if err != nil {
		return &result{Name: s.name, Title: s.name, Outcome: broken, Reason: err.Error(), Partial: true}
	}
	select {
	case <-k6.Done():
	case <-ctx.Done():
		_ = k6.Signal(syscall.SIGINT) // it may have ended just now
	}
	code, err := k6.Wait(teardownTimeout)
	if err != nil {
		k6.Kill()
		code = -1
	}
	if ctx.Err() != nil && outcomeOf(code) == broken {
		code = 105 // the signal arrived before k6 could handle it
	}
	return collect(s.name, code, files)
}

// k6Env returns the extra environment variables for k6. They also disable usage reports and extension
// downloads.
func (o *options) k6Env(s script, nodes *proc.Cluster) []string {
	env := []string{
		"K6_NO_USAGE_REPORT=true", "K6_AUTO_EXTENSION_RESOLUTION=false",
		"K6_WEB_DASHBOARD=true", "K6_WEB_DASHBOARD_PORT=-1", "K6_WEB_DASHBOARD_PERIOD=1s", "K6_WEB_DASHBOARD_OPEN=false",
	}
	for name, value := range s.short {
		if os.Getenv(name) == "" {
			env = append(env, name+"="+value)
		}
	}
	if o.addr != "" {
		return append(env, "KEYRAFT_ADDR="+o.addr)
	}
	var urls []string
	for _, n := range nodes.Nodes {
		urls = append(urls, n.Base)
	}
	return append(env, "KEYRAFT_ADDR="+strings.Join(urls, ","), "KEYRAFT_TOKEN="+nodes.Admin)
}

// collect builds a result from k6's exit code and output files.
func collect(name string, code int, files string) *result {
	r := &result{Name: name, Title: name, Outcome: outcomeOf(code)}
	text, _ := os.ReadFile(files + ".log.out") // missing if k6 printed nothing
	r.text = string(text)
	log, _ := os.ReadFile(files + ".log")
	messages := readLog(log)
	r.Warnings = messages.warnings
	raw, err := os.ReadFile(files + ".json")
	if err == nil {
		err = r.parse(raw)
	}
	if err != nil { // k6 ended before it wrote a summary
		r.Partial = true
		if r.Outcome == held || r.Outcome == crossed {
			r.Outcome = broken
			messages.reason = fmt.Sprintf("k6 left no summary: %v", err)
		}
	}
	if record, err := os.ReadFile(files + ".ndjson"); err == nil {
		r.Series = readSeries(record)
	}
	endedEarly := r.Outcome == refused || r.Outcome == interrupted || r.Outcome == broken
	r.Partial = r.Partial || endedEarly
	switch r.Outcome {
	case held:
	case crossed:
		r.Reason = "does not hold: " + strings.Join(r.listFailures(), "; ")
	default:
		r.Reason = messages.reason
		if r.Reason == "" {
			r.Reason = fmt.Sprintf("k6 ended with exit code %d and did not say why; its log is %s", code, files+".log")
		}
	}
	return r
}

// k6Log holds the relevant messages from a k6 log.
type k6Log struct {
	reason   string   // why the run ended
	warnings []string // the first few
}

// position matches the source location at the end of a k6 error, which is removed from messages.
var position = regexp.MustCompile(` at (\S+ \()?file://.*$`)

// maxWarnings limits the warnings stored per script. Each virtual user may log three.
const maxWarnings = 20

// readLog parses a k6 log with one JSON document per line, and skips other lines.
func readLog(log []byte) (s k6Log) {
	lines := bufio.NewScanner(strings.NewReader(string(log)))
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var line struct{ Level, Msg, Source string }
		if json.Unmarshal(lines.Bytes(), &line) != nil {
			continue
		}
		msg := strings.TrimSpace(line.Msg)
		if _, reason, ok := strings.Cut(msg, "test aborted: keyraft: "); ok {
			s.reason = position.ReplaceAllString(strings.SplitN(reason, "\n", 2)[0], "")
			continue
		}
		switch {
		case line.Source == "console" && len(s.warnings) < maxWarnings:
			s.warnings = append(s.warnings, msg)
		case line.Level == "error" && s.reason == "":
			s.reason = position.ReplaceAllString(strings.SplitN(msg, "\n", 2)[0], "")
		}
	}
	return s
}
