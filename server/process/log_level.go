package process

import (
	"log/slog"
	"sync/atomic"
	"time"
)

// LogLevel is the level of a process's log: the setting log_level, unless an operator has chosen another for a
// while. It is safe for concurrent use.
type LogLevel struct {
	configured slog.LevelVar
	temporary  atomic.Pointer[temporaryLevel]
}

type temporaryLevel struct {
	level slog.Level
	until time.Time
}

// NewLogLevel returns the level that the setting log_level names.
func NewLogLevel(name string) *LogLevel {
	l := &LogLevel{}
	l.configure(name)
	return l
}

// configure applies the setting log_level, and ends a temporary level.
func (l *LogLevel) configure(name string) {
	_ = l.configured.UnmarshalText([]byte(name)) // validated when the configuration was loaded
	l.temporary.Store(nil)
}

// Level implements slog.Leveler.
func (l *LogLevel) Level() slog.Level {
	if t := l.temporary.Load(); t != nil {
		if time.Now().Before(t.until) {
			return t.level
		}
		l.temporary.CompareAndSwap(t, nil)
	}
	return l.configured.Level()
}

// SetUntil replaces the configured level until the given time, or until the settings are reloaded.
func (l *LogLevel) SetUntil(level slog.Level, until time.Time) {
	l.temporary.Store(&temporaryLevel{level, until})
}

// Until returns when a temporary level ends, and false if there is none.
func (l *LogLevel) Until() (time.Time, bool) {
	if t := l.temporary.Load(); t != nil {
		return t.until, true
	}
	return time.Time{}, false
}
