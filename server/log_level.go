package server

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/keyraft/keyraft/httpapi/adminapi"
)

const topicLogLevel = "log-level"

// answerLogLevel applies an adminapi.LogLevelChange, unless it is empty, and returns this node's level.
func (s *Server) answerLogLevel(_ context.Context, _ string, body []byte) ([]byte, error) {
	var change adminapi.LogLevelChange
	if err := json.Unmarshal(body, &change); err != nil {
		return nil, err
	}
	level := s.cfg.logLevel
	if change.For > 0 {
		s.log.Warn("an operator changes the log level", "log_level", change.Level.String(), "for", change.For.String(), "by", change.By)
		level.SetUntil(change.Level, time.Now().Add(change.For))
	}
	answer := adminapi.LogLevel{Level: strings.ToLower(level.Level().String())}
	if until, isTemporary := level.Until(); isTemporary {
		answer.Until = until.Unix()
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
