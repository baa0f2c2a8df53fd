package refusals

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// The limits of a Log. They hold for one period, and for registered clients and other callers separately.
const (
	period         = 10 * time.Second
	linesPerKind   = 20
	linesPerSource = 100
	sharedLines    = 300 // beyond these, a source gets only its first line
	maxSources     = 500
)

// writeDelay lets the response leave first. A caller who could time the write would learn whose limit applied, and
// so whether a client exists.
const writeDelay = time.Millisecond

// Log writes a line at level info for each refusal. Under a flood it leaves lines out, and says how many at the end
// of the period. It is safe for concurrent use, and has no timer while nothing is refused.
type Log struct {
	to      *slog.Logger
	writing sync.Mutex // held while lines are written; taken before mu

	mu                       sync.Mutex
	registered, unregistered budget
	queue                    []Record
	writer, flusher          *time.Timer // nil unless they are pending
}

// budget counts the lines of a period.
type budget struct {
	shares   map[source]*share
	order    []*share
	lines    int
	overflow int // refusals of the sources beyond maxSources
}

type share struct {
	source
	kinds             map[kind]int
	lines, suppressed int
	lastCause         string // of a suppressed refusal
}

// NewLog returns a Log that writes to the logger. Call Flush before the program ends.
func NewLog(to *slog.Logger) *Log { return &Log{to: to} }

// Add logs a cleaned record, or counts it as suppressed. It never waits for the output.
func (l *Log) Add(r *Record) {
	if !l.to.Enabled(context.Background(), slog.LevelInfo) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.flusher == nil {
		l.flusher = time.AfterFunc(period, l.Flush)
	}
	b := &l.unregistered
	if r.IsRegistered {
		b = &l.registered
	}
	if !b.admit(r) {
		return
	}
	l.queue = append(l.queue, *r)
	if l.writer == nil {
		l.writer = time.AfterFunc(writeDelay, func() {
			l.writing.Lock()
			defer l.writing.Unlock()
			l.writeQueue()
		})
	}
}

func (b *budget) admit(r *Record) bool {
	s := b.shares[r.source()]
	if s == nil {
		if len(b.shares) == maxSources {
			b.overflow++
			return false
		}
		if b.shares == nil {
			b.shares = map[source]*share{}
		}
		s = &share{source: r.source(), kinds: map[kind]int{}}
		b.shares[s.source] = s
		b.order = append(b.order, s)
	}

	full := s.kinds[r.kind()] >= linesPerKind || s.lines >= linesPerSource || b.lines >= sharedLines
	if full && s.lines > 0 {
		s.suppressed++
		s.lastCause = r.Cause
		return false
	}

	s.kinds[r.kind()]++
	s.lines++
	b.lines++
	return true
}

// Flush writes the waiting lines and the counts of those left out, and ends the period. While the output is
// blocked no period ends, so the queue stays bounded.
func (l *Log) Flush() {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.writeQueue()
	l.mu.Lock()
	ended := [...]budget{l.registered, l.unregistered}
	l.registered = budget{}
	l.unregistered = budget{}
	stopTimer(&l.flusher)
	l.mu.Unlock()
	const message = "further refusals were not logged"
	for _, b := range ended {
		for _, s := range b.order {
			if s.suppressed > 0 {
				l.write(message, withoutEmpty(slog.Int("suppressed", s.suppressed), slog.String("tenant", s.tenant),
					slog.String("client", s.client), slog.String("api_key_id", s.apiKey), slog.String("remote", s.remote),
					slog.String("route", s.route), slog.String("last_cause", s.lastCause)))
			}
		}
		if b.overflow > 0 {
			l.write(message, []slog.Attr{slog.Int("suppressed", b.overflow)})
		}
	}
}

func (l *Log) writeQueue() {
	l.mu.Lock()
	queue := l.queue
	l.queue = nil
	stopTimer(&l.writer)
	l.mu.Unlock()
	for i := range queue {
		l.write("request refused", queue[i].attrs())
	}
}

func (l *Log) write(message string, attrs []slog.Attr) {
	l.to.LogAttrs(context.Background(), slog.LevelInfo, message, attrs...)
}

func stopTimer(t **time.Timer) {
	if *t != nil {
		(*t).Stop()
		*t = nil
	}
}
