package main

import (
	"bytes"
	"context"
	"fmt"
	"strconv"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// validationSetups returns the benchmarks of a gateway's check of a token, without HTTP.
func (s *testbed) validationSetups() []rowSetup {
	return []rowSetup{
		{"validate_uncached", s.prepareGatewayBenchmark("BenchmarkValidateUncached")},
		{"validate_cached", s.prepareGatewayBenchmark("BenchmarkValidateCachedHot")},
	}
}

// prepareGatewayBenchmark returns the setup function for the named Go benchmark in internal/gateway/core. Its result is
// the CPU time that the benchmark reports, which is more stable than ns/op on a busy machine.
func (s *testbed) prepareGatewayBenchmark(name string) func(context.Context) (runner, error) {
	run := func(ctx context.Context) (loadgen.Metrics, error) {
		out, _, err := s.runProgram(ctx, s.o.gatewayTests,
			"-test.run", "^$", "-test.bench", "^"+name+"$", "-test.benchtime", (s.o.long / 2).String())
		if err != nil {
			return nil, err
		}
		reported, err := readBenchmark(out, name)
		if err != nil {
			return nil, err
		}
		return loadgen.Metrics{"cpu_us": reported["cpu-ns/op"] / 1000}, nil
	}
	return func(context.Context) (runner, error) { return run, nil }
}

// readBenchmark parses a line such as "BenchmarkX 123 456 ns/op 7 B/op". It returns the values by unit.
func readBenchmark(out []byte, name string) (reported map[string]float64, err error) {
	fields := benchmarkLine(out, name)
	if fields == nil {
		return nil, fmt.Errorf("%s printed no result", name)
	}

	reported = map[string]float64{}
	for i := 2; i+1 < len(fields); i += 2 {
		if reported[string(fields[i+1])], err = strconv.ParseFloat(string(fields[i]), 64); err != nil {
			return nil, fmt.Errorf("%s: %q is not a number of %s", name, fields[i], fields[i+1])
		}
	}
	return reported, nil
}

// benchmarkLine returns the fields of the named Go benchmark's output line, or nil if there is none.
func benchmarkLine(out []byte, name string) [][]byte {
	for line := range bytes.Lines(out) {
		fields := bytes.Fields(line)
		if len(fields) >= 4 && (string(fields[0]) == name || bytes.HasPrefix(fields[0], []byte(name+"-"))) {
			return fields
		}
	}
	return nil
}
