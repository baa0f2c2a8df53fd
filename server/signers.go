package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/internal/crypto/signers"
)

// signerStartWait limits how long a slow device delays the start of the node.
const signerStartWait = 5 * time.Second

// startSigners starts OpenSSL and the signers of devices. One that fails to start affects only its own keys.
func (s *Server) startSigners(ctx context.Context) error {
	specs, err := signers.ParseSpecs(s.cfg.Keys.Signers) // package config has checked them
	if err != nil {
		return err
	}

	opts := signers.Options{Program: s.cfg.Keys.SignerProgram, Environ: s.signerEnviron(), Timeout: s.cfg.Keys.SignerTimeout, Log: s.log}
	if self, err := os.Executable(); err == nil && opts.Program == "" {
		if opts.Program, err = findSignerProgram(self); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.log.Warn("keyraft-signer is not used", "reason", err)
		}
	}

	s.cfg.openssl = signers.StartOpenSSL(opts)
	s.helpers = append(s.helpers, s.cfg.openssl)
	s.cfg.signers = signers.Set{}

	ctx, cancel := context.WithTimeout(ctx, signerStartWait)
	defer cancel()
	for _, spec := range specs {
		h := signers.Start(spec, opts)
		s.helpers = append(s.helpers, h)
		s.cfg.signers[spec.Name] = h
	}
	for _, h := range s.helpers[1:] { // until OpenSSL is up, the node itself signs
		h.AwaitStart(ctx)
	}
	return nil
}

// findSignerProgram returns the path of keyraft-signer beside the program self. It refuses the file of a stranger, who
// could put one into a shared folder such as /tmp, and would then run as the node and get its RSA keys.
func findSignerProgram(self string) (string, error) {
	path := filepath.Join(filepath.Dir(self), "keyraft-signer")
	info, err := os.Lstat(path)
	if err != nil {
		return "", err
	}
	own, err := os.Stat(self)
	if err != nil {
		return "", err
	}
	if owner := ownerOf(info); !slices.Contains([]int{0, os.Geteuid(), ownerOf(own)}, owner) {
		return "", fmt.Errorf("%s belongs to another user (ID %d); if you trust it, name it in keys.signer_program", path, owner)
	}
	return path, nil
}

// listExpectedHelpers returns the helpers that should be up. OpenSSL is one only if it has been up before.
func (s *Server) listExpectedHelpers() []*signers.Helper {
	return slices.DeleteFunc(slices.Clone(s.helpers), func(h *signers.Helper) bool {
		return h == s.cfg.openssl && len(h.Describe().Algs) == 0
	})
}

// signerEnviron returns the node's environment without Keyraft's secrets. Modules read their own settings
// from it, such as SOFTHSM2_CONF.
func (s *Server) signerEnviron() []string {
	return slices.DeleteFunc(slices.Clone(s.cfg.Environ), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return strings.HasPrefix(name, "KEYRAFT_") || name == s.cfg.Seal.KeyEnv
	})
}

// listMissingSigners returns the sorted names of the signers that keys need and this node lacks.
func (s *Server) listMissingSigners() []string {
	return slices.Sorted(maps.Keys(s.services.SigningKeys.ListMissingSigners(s.node.LocalView())))
}

// listSignerWarnings returns one warning for each signer that is down or missing.
func (s *Server) listSignerWarnings() (warnings []string) {
	for _, h := range s.listExpectedHelpers() {
		if info := h.Describe(); info.Err != nil {
			warnings = append(warnings, fmt.Sprintf("the signer %s is down on this node; the node's log says why", info.Name))
		}
	}
	for _, name := range s.listMissingSigners() {
		warnings = append(warnings, fmt.Sprintf("signing keys need the signer %s, but this node has none of that name; add it to keys.signers", name))
	}
	return warnings
}

// signerMetrics exports the state of the external signers. A node without any has no series.
type signerMetrics struct{ *Server }

var (
	descSignerUp = prometheus.NewDesc("keyraft_signer_up",
		"1 if the external signer works; 0 if it is down, or if a key needs it and this node lacks it.", []string{"signer"}, nil)
	descSignerSignatures = prometheus.NewDesc("keyraft_signer_signatures_total",
		"Signatures asked of an external signer; result: ok, failed, busy.", []string{"signer", "result"}, nil)
	descSignerQueued = prometheus.NewDesc("keyraft_signer_queued", "Calls to an external signer in progress or queued.", []string{"signer"}, nil)
	descSignerStarts = prometheus.NewDesc("keyraft_signer_starts_total", "Attempts to start the process of an external signer.", []string{"signer"}, nil)
)

// Describe sends the descriptors of the signers' metrics to Prometheus.
func (m signerMetrics) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descSignerUp, descSignerSignatures, descSignerQueued, descSignerStarts} {
		to <- d
	}
}

// Collect sends the state and the counts of each signer to Prometheus.
func (m signerMetrics) Collect(to chan<- prometheus.Metric) {
	up := map[string]float64{}
	for _, h := range m.listExpectedHelpers() {
		info, counts := h.Describe(), h.ReadCounts()
		up[info.Name] = 0
		if info.Err == nil {
			up[info.Name] = 1
		}
		for result, n := range map[string]uint64{"ok": counts.Signed, "failed": counts.Failed, "busy": counts.Busy} {
			to <- prometheus.MustNewConstMetric(descSignerSignatures, prometheus.CounterValue, float64(n), info.Name, result)
		}
		to <- prometheus.MustNewConstMetric(descSignerQueued, prometheus.GaugeValue, float64(counts.Queued), info.Name)
		to <- prometheus.MustNewConstMetric(descSignerStarts, prometheus.CounterValue, float64(counts.Starts), info.Name)
	}
	for _, name := range m.listMissingSigners() {
		up[name] = 0
	}
	for name, value := range up {
		to <- prometheus.MustNewConstMetric(descSignerUp, prometheus.GaugeValue, value, name)
	}
}
