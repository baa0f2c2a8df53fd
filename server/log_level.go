package server

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/httpapi/adminapi"
)

const topicLogLevel = "log-level"

// logLevel is the level of a process's log: the setting log_level, unless an operator has chosen another for a
// while. It is safe for concurrent use.
type logLevel struct {
	configured slog.LevelVar
	temporary  atomic.Pointer[temporaryLevel]
}

type temporaryLevel struct {
	level slog.Level
	until time.Time
}

func newLogLevel(name string) *logLevel {
	l := &logLevel{}
	l.configure(name)
	return l
}

// configure applies the setting log_level, and ends a temporary level.
func (l *logLevel) configure(name string) {
	_ = l.configured.UnmarshalText([]byte(name)) // validated when the configuration was loaded
	l.temporary.Store(nil)
}

// Level implements slog.Leveler.
func (l *logLevel) Level() slog.Level {
	if t := l.temporary.Load(); t != nil {
		if time.Now().Before(t.until) {
			return t.level
		}
		l.temporary.CompareAndSwap(t, nil)
	}
	return l.configured.Level()
}

// answerLogLevel applies an adminapi.LogLevelChange, unless it is empty, and returns this node's level.
func (s *Server) answerLogLevel(_ context.Context, _ string, body []byte) ([]byte, error) {
	var change adminapi.LogLevelChange
	if err := json.Unmarshal(body, &change); err != nil {
		return nil, err
	}
	level := s.cfg.logLevel
	if change.For > 0 {
		s.log.Warn("an operator changes the log level", "log_level", change.Level.String(), "for", change.For.String(), "by", change.By)
		level.temporary.Store(&temporaryLevel{change.Level, time.Now().Add(change.For)})
	}
	answer := adminapi.LogLevel{Level: strings.ToLower(level.Level().String())}
	if t := level.temporary.Load(); t != nil {
		answer.Until = t.until.Unix()
	}
	return json.Marshal(answer)
}

func (s *Server) exchangeLogLevels(ctx context.Context, change adminapi.LogLevelChange) map[string]adminapi.LogLevel {
	body, _ := json.Marshal(change) // numbers and strings always encode
	return askEveryNode[adminapi.LogLevel](ctx, s.node, askSettingsTimeout, topicLogLevel, body)
}

func (s *Server) collectLogLevels(ctx context.Context) map[string]adminapi.LogLevel {
	return s.exchangeLogLevels(ctx, adminapi.LogLevelChange{})
}

func (s *Server) setLogLevels(ctx context.Context, change adminapi.LogLevelChange) (map[string]adminapi.LogLevel, error) {
	return s.exchangeLogLevels(ctx, change), nil
}
