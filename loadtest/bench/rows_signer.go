package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// opensslRow measures RS256 tokens that OpenSSL signs. The CPU time of keyraft-signer counts as the node's.
const opensslRow = "jwt_client_credentials_rs256_openssl"

// signerMetrics returns the metrics of the external signer.
func signerMetrics(o options) []metricSpec {
	const inGo, peer = "jwt_client_credentials_rs256", "peer_oidc_provider_rs256"
	out := []metricSpec{{
		name: opensslRow, unit: "µs CPU", limit: "Keyraft's " + inGo, less: true,
		needs: []string{opensslRow, inGo}, value: cpuMetric(opensslRow), bound: cpuMetric(inGo),
	}}
	if o.peers == "none" {
		return out
	}
	return append(out, metricSpec{
		name: peer + "_openssl", unit: "µs CPU", limit: "Keyraft's " + opensslRow, floor: 1.5,
		needs: []string{peer, opensslRow}, value: cpuMetric(peer), bound: cpuMetric(opensslRow),
	})
}

// prepareOpenSSL starts a node whose RSA keys use OpenSSL. Without keyraft-signer or OpenSSL, the benchmark is
// skipped, unless KEYRAFT_REQUIRE is "all".
func (s *testbed) prepareOpenSSL(ctx context.Context) (runner, error) {
	const name = "keyraft-openssl"
	v, err := s.startNode(ctx, name, "--keys-signers", "fast=openssl", "--keys-default-signer", "fast")
	if err != nil {
		return nil, err
	}
	if _, err := findOnlyChild(v.proc.PID()); err != nil {
		if os.Getenv("KEYRAFT_REQUIRE") != "all" {
			err = fmt.Errorf("%w: %w", errSkipped, err)
		}
		return nil, err
	}
	client, err := v.register(ctx, jwtClient("RS256", "RS256"))
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) (loadgen.Metrics, error) {
		helper, err := findOnlyChild(v.proc.PID())
		if err == nil {
			err = s.pinProcess(helper)
		}
		if err != nil {
			return nil, err
		}
		return s.measureLoad(ctx, load{server: v, helpers: []int{helper}, client: client, mix: loadgen.Mix{Issue: 1}})
	}, nil
}

// findOnlyChild returns the ID of a node's keyraft-signer process. It works only on Linux.
func findOnlyChild(pid int) (int, error) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid)) // the pattern is valid
	var children []string
	for _, list := range lists {
		text, _ := os.ReadFile(list) // the thread may have ended
		children = append(children, strings.Fields(string(text))...)
	}
	if len(children) != 1 {
		return 0, fmt.Errorf("the node has %d child processes, but needs keyraft-signer beside its program, and OpenSSL 3", len(children))
	}
	return strconv.Atoi(children[0])
}
