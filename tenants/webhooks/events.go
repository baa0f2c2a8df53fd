// Package webhooks sends the rows of a tenant's audit log to receivers, in order and at least once (ADR 50). Requests
// are signed as in Standard Webhooks 1.0.
//
// An event is made from its row whenever it is needed, so only a position in the log is stored.
package webhooks

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math"
	"path"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// The types of the events that are no rows of the log. No filter applies to them.
const (
	typeTest   = "webhook.test"
	typeMissed = "webhook.missed"
)

// maxRows limits the rows that one look at the log reads.
const maxRows = 1000

// event is the body of a request, in the form that Standard Webhooks recommends.
type event struct {
	Type   string          `json:"type"`
	Time   time.Time       `json:"timestamp"`
	Tenant string          `json:"tenant"`
	Data   json.RawMessage `json:"data"`

	first, last uint64 // the rows that it stands for
}

// id is the same in every attempt and replay. The data of a row includes its hash, so no two logs share an ID.
func (e *event) id() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %s", e.Tenant, e.Time.UnixMilli(), e.Data))
	return fmt.Sprintf("msg_%x", sum[:16])
}

// encode leaves the bytes of the row as they are, so that a receiver can verify its hash.
func (e *event) encode() ([]byte, error) {
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(e)
	return bytes.TrimSpace(body.Bytes()), err
}

var notInType = lazyregexp.New(`[^a-z0-9]+`)

// eventOf returns the event for a row. It shares line.
func eventOf(tenant string, seq uint64, line []byte) *event {
	var row struct {
		Time         float64
		Kind, Action string
		Change       string // whoever listens for deletions must hear of a purge too
	}
	_ = json.Unmarshal(line, &row) // a damaged row fails when it is sent, and the error then names it
	word := func(text string) string {
		return cmp.Or(strings.Trim(notInType.ReplaceAllString(strings.ToLower(text), "_"), "_"), "other")
	}
	at := time.UnixMilli(int64(math.Round(row.Time * 1000))).UTC()
	eventType := word(row.Kind) + "." + word(cmp.Or(row.Change, row.Action))
	return &event{Type: eventType, Time: at, Tenant: tenant, Data: line, first: seq, last: seq}
}

// missedBefore returns the event that stands for the expired rows from first up to the oldest one that is left.
func missedBefore(oldest *event, first uint64) *event {
	last := oldest.first - 1
	data := fmt.Appendf(nil, `{"first_seq":%d,"last_seq":%d}`, first, last)
	return &event{Type: typeMissed, Time: oldest.Time, Tenant: oldest.Tenant, Data: data, first: first, last: last}
}

var patternForm = lazyregexp.New(`^!?(\*|[a-z0-9_*]{1,100}\.[a-z0-9_*]{1,100})$`)

// IsPattern reports whether text can be part of a filter: a type such as client.create, in which * stands for any
// text. A leading ! excludes what it matches.
func IsPattern(text string) bool { return patternForm.MatchString(text) }

// wants reports whether a filter lets a type through. One that only excludes wants everything else.
func wants(filter []string, eventType string) bool {
	var selects, isSelected bool
	for _, pattern := range filter {
		pattern, excludes := strings.CutPrefix(pattern, "!")
		matches, _ := path.Match(pattern, eventType) // IsPattern admits no bad one
		if excludes && matches {
			return false
		}
		if !excludes {
			selects, isSelected = true, isSelected || matches
		}
	}
	return isSelected || !selects
}

// eachEvent calls fn for the events that w wants among the maxRows rows that follow the row after, until fn returns
// false. It returns the last row that it has read.
func eachEvent(v *state.View, w *state.Webhook, after uint64, fn func(*event) bool) (uint64, error) {
	rows := 0
	err := v.AuditRows(w.GetTenant(), after+1, math.MaxUint64, func(seq uint64, line []byte) bool {
		e := eventOf(w.GetTenant(), seq, bytes.Clone(line))
		if seq > after+1 && !fn(missedBefore(e, after+1)) {
			return false
		}
		after = seq
		rows++
		return (!wants(w.GetEvents(), e.Type) || fn(e)) && rows < maxRows
	})
	return after, err
}

// Backlog describes the events that wait for a receiver.
type Backlog struct {
	Events  int
	HasMore bool      // the log goes on beyond the rows that were counted
	NextSeq uint64    // the row of the first event; 0 if there is none
	Oldest  time.Time // of the first event; zero if there is none
}

// ReadBacklog looks at up to a thousand rows after the stored position of w, which may be some seconds old.
func ReadBacklog(v *state.View, w *state.Webhook) (b Backlog, err error) {
	head, err := v.AuditHead(w.GetTenant())
	if err != nil {
		return b, err
	}
	last, err := eachEvent(v, w, w.GetProgress().GetSeq(), func(e *event) bool {
		if b.Events++; b.Events == 1 {
			b.NextSeq = e.first
			b.Oldest = e.Time
		}
		return true
	})
	b.HasMore = last < head.GetSeq()
	return b, err
}

// FindSeq returns the first row of a tenant's log that is not older than since. If there is none, it returns the number
// that the next row will have.
func FindSeq(v *state.View, tenant string, since time.Time) (uint64, error) {
	head, err := v.AuditHead(tenant)
	low, high := head.GetTrimmed()+1, head.GetSeq()+1
	for low < high && err == nil {
		middle, isOlder := low+(high-low)/2, true
		err = v.AuditRows(tenant, middle, middle, func(seq uint64, line []byte) bool {
			isOlder = eventOf(tenant, seq, line).Time.Before(since)
			return false
		})
		if isOlder {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low, err
}
