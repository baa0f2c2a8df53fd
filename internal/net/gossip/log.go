package gossip

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"

	"golang.org/x/time/rate"
)

// logBridge forwards memberlist's log lines to slog. It is rate limited, because unauthenticated packets can
// cause log lines.
type logBridge struct {
	logger  *slog.Logger
	limit   *rate.Limiter
	dropped atomic.Int64
}

func newBridge(l *slog.Logger) *logBridge {
	return &logBridge{logger: l, limit: rate.NewLimiter(5, 50)}
}

// Write logs one line of the form "[WARN] memberlist: text". It never fails.
func (b *logBridge) Write(line []byte) (int, error) {
	text := strings.TrimRight(string(line), "\n")
	level := slog.LevelInfo
	if rest, ok := strings.CutPrefix(text, "["); ok {
		if name, after, ok := strings.Cut(rest, "] "); ok {
			level, text = levelOf(name), after
		}
	}
	ctx := context.Background()
	if !b.logger.Enabled(ctx, level) {
		return len(line), nil
	}
	if !b.limit.Allow() {
		b.dropped.Add(1)
		return len(line), nil
	}
	var args []any
	if n := b.dropped.Swap(0); n > 0 {
		args = []any{"lines_dropped", n}
	}
	b.logger.Log(ctx, level, strings.TrimPrefix(text, "memberlist: "), args...)
	return len(line), nil
}

// levelOf maps a memberlist log level to slog. Errors become warnings, because they concern the network and
// not this node.
func levelOf(name string) slog.Level {
	switch name {
	case "DEBUG":
		return slog.LevelDebug
	case "WARN", "ERR", "ERROR":
		return slog.LevelWarn
	default:
		return slog.LevelInfo
	}
}
