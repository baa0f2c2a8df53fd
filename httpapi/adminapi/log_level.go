package adminapi

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
)

// A changed log level ends by itself, so that a forgotten debug log fills no disk.
const (
	defaultLogLevelTTL = time.Hour
	maxLogLevelTTL     = 7 * 24 * time.Hour
)

var logLevels = map[string]slog.Level{"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError}

// LogLevelChange asks a node to log at another level for a while. The zero value changes nothing.
type LogLevelChange struct {
	Level slog.Level
	For   time.Duration
	By    string // the operator, as in the audit log
}

// LogLevel is the level at which a node logs.
type LogLevel struct {
	Node  string `json:"node_id"`
	Level string `json:"level"`
	Until int64  `json:"until,omitempty"` // Unix seconds; then the setting log_level applies again
}

func (a *api) getLogLevel(r *request) error { return a.writeLogLevels(r, a.Cluster.LogLevels(r.ctx)) }

func (a *api) setLogLevel(r *request) error {
	var in struct {
		Level string          `json:"level"`
		TTL   json.RawMessage `json:"ttl"`
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	level, ok := logLevels[in.Level]
	if !ok {
		return invalidField("level", "debug, info, warn or error")
	}
	ttl, err := decodeDuration("ttl", in.TTL, defaultLogLevelTTL)
	if err != nil {
		return err
	}
	if ttl < time.Second || ttl > maxLogLevelTTL {
		return invalidField("ttl", "from a second to a week; for longer, change the setting log_level")
	}

	if err := authz.CheckEffects(r.ctx, authz.Members); err != nil { // before the audit log says that it happened
		return err
	}
	ctx, cancel := context.WithTimeout(r.ctx, a.WriteTimeout)
	defer cancel()
	// A detailed log is needed most when there is no quorum. Only a level that hides events must wait for its row.
	if err := audit.RecordAction(ctx, a.Propose, "set", "log level", in.Level); err != nil && level > slog.LevelInfo {
		return err
	}

	byNode, err := a.Cluster.SetLogLevel(r.ctx, LogLevelChange{Level: level, For: ttl, By: audit.ActorOf(r.ctx)})
	if err != nil {
		return err
	}
	return a.writeLogLevels(r, byNode)
}

func (a *api) writeLogLevels(r *request, byNode map[string]LogLevel) error {
	levels := []LogLevel{}
	for _, id := range slices.Sorted(maps.Keys(byNode)) {
		level := byNode[id]
		level.Node = id
		levels = append(levels, level)
	}
	return r.writeJSON(fasthttp.StatusOK, struct {
		Nodes   []LogLevel `json:"nodes"`
		Missing []string   `json:"missing_nodes,omitempty"`
	}{levels, listMissingNodes(r.view, byNode)})
}

// listMissingNodes returns the members that have given no answer.
func listMissingNodes[T any](v *state.View, answers map[string]T) (ids []string) {
	for _, node := range v.Nodes() {
		if _, ok := answers[node.GetId()]; !ok && !node.GetRemoved() {
			ids = append(ids, node.GetId())
		}
	}
	return ids
}
