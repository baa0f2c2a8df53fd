package server

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/internal/crypto/signers"
	"github.com/keyraft/keyraft/server/config"
)

const (
	topicSettings       = "settings"
	compareSettingsFrom = time.Second // the pause between comparisons doubles from here
	compareSettingsTo   = time.Minute
	askSettingsTimeout  = 2 * time.Second
)

// sharedSettings returns the settings that should be equal on all nodes, by name. If they differ, a client's
// result depends on the node that answers or leads. None of them is a secret.
func sharedSettings(c *config.Config) map[string]string {
	return map[string]string{
		"audit_retention":         c.AuditRetention.String(),
		"staleness_bound":         c.StalenessBound.String(),
		"tokens.signing_alg":      c.Tokens.SigningAlg,
		"keys.rotation_period":    c.Keys.RotationPeriod.String(),
		"keys.publication_lead":   c.Keys.PublicationLead.String(),
		"keys.jwks_max_age":       c.Keys.JWKSMaxAge.String(),
		"keys.default_signer":     cmp.Or(c.Keys.DefaultSigner, signers.BuiltIn),
		"raft.heartbeat_timeout":  c.Raft.HeartbeatTimeout.String(),
		"raft.election_timeout":   c.Raft.ElectionTimeout.String(),
		"raft.dead_voter_timeout": c.Raft.DeadVoterTimeout.String(),
		"leader_regions":          "[" + strings.Join(c.LeaderRegions, " ") + "]",
		"smtp":                    describeSMTP(c.SMTP),
		"issuer_token_files":      "[" + strings.Join(slices.Sorted(slices.Values(c.IssuerTokenFiles)), ", ") + "]",
		"outbound_allow":          "[" + strings.Join(slices.Sorted(slices.Values(c.OutboundAllow)), " ") + "]",
		"admin_allow":             "[" + strings.Join(slices.Sorted(slices.Values(c.AdminAllow)), " ") + "]",
		"backup.to":               cmp.Or(c.Backup.To, "unset"),
		"backup.every":            c.Backup.Every.String(),
		"backup.keep":             strconv.Itoa(c.Backup.Keep),
	}
}

// askedNodes is the part of a node that settingsCheck uses.
type askedNodes interface {
	NodeIDs() []string
	Ask(ctx context.Context, id, topic string, body []byte) ([]byte, error)
}

// settingsCheck warns if another node has other shared settings than this node. It is safe for
// concurrent use.
type settingsCheck struct {
	own      map[string]string
	nodes    askedNodes
	log      *slog.Logger
	warnings atomic.Pointer[[]string]
}

// answerSettings tells another node this node's shared settings.
func (s *Server) answerSettings(context.Context, string, []byte) ([]byte, error) {
	return json.Marshal(sharedSettings(&s.cfg.Config))
}

// Run compares the settings until ctx is done. It compares often at first, because an operator who has just
// restarted this node looks at the result.
func (c *settingsCheck) Run(ctx context.Context) {
	for pause := compareSettingsFrom; ; pause = min(2*pause, compareSettingsTo) {
		c.compare(ctx)
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// compare asks all nodes for their settings and logs each new difference.
func (c *settingsCheck) compare(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askSettingsTimeout)
	defer cancel()
	ids := c.nodes.NodeIDs()
	byNode := make([][]string, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() { byNode[i] = c.listDifferences(ctx, id) })
	}
	wg.Wait()
	found := slices.Concat(byNode...)
	known := c.ListWarnings()
	for _, warning := range found {
		if !slices.Contains(known, warning) {
			c.log.Warn(warning)
		}
	}
	c.warnings.Store(&found)
}

// listDifferences returns a warning for each setting in which one node differs. A node that is down
// does not answer, and gives no warning.
func (c *settingsCheck) listDifferences(ctx context.Context, id string) (warnings []string) {
	var other map[string]string
	if raw, err := c.nodes.Ask(ctx, id, topicSettings, nil); err != nil || json.Unmarshal(raw, &other) != nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(c.own)) {
		if value, ok := other[name]; ok && value != c.own[name] {
			warnings = append(warnings, fmt.Sprintf("the setting %s is %s on this node, but %s on node %s; give it the same value on all nodes", name, c.own[name], value, id))
		}
	}
	return warnings
}

// ListWarnings returns the differences that the last comparison found. The caller must not change the result.
func (c *settingsCheck) ListWarnings() []string {
	if found := c.warnings.Load(); found != nil {
		return *found
	}
	return nil
}

// Err returns an error that counts the differences, or nil. It omits the values, because the error appears in
// the public /readyz?verbose.
func (c *settingsCheck) Err() error {
	if n := len(c.ListWarnings()); n > 0 {
		return fmt.Errorf("settings that differ from other nodes: %d; run keyraft operator status to list them", n)
	}
	return nil
}

func (c *settingsCheck) newCollector() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "keyraft_settings_differences", Help: "Settings that should be equal on all nodes but differ, counted for each other node.",
	}, func() float64 { return float64(len(c.ListWarnings())) })
}
