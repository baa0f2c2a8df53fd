package audit

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// Errors of ReadFeed.
var (
	ErrBadPosition  = errors.New("the position is malformed")
	ErrExpired      = errors.New("rows after the position have expired")
	ErrOtherHistory = errors.New("the position belongs to another log")
)

// The positions with which a reader can begin.
const (
	Start = "start"
	Now   = "now"
)

// maxFeedBytes ends a page of large rows early.
const maxFeedBytes = 4 << 20

// FeedQuery asks for the rows after a position.
type FeedQuery struct {
	Log    string // a tenant, or state.AuditFeed for all
	After  string // Start, Now or an earlier position
	Limit  int
	Filter Filter
}

// Entry is a row in a feed.
type Entry struct {
	Position string          `json:"position"`
	Tenant   string          `json:"tenant"` // whose log holds the row
	Row      json.RawMessage `json:"row"`
}

// FeedPage is the answer to a FeedQuery.
type FeedPage struct {
	Items    []Entry `json:"items"`
	Position string  `json:"position"` // with which to continue
	More     bool    `json:"more"`     // Position is not the end yet
	Missed   uint64  `json:"missed"`   // rows up to Position that were deleted before they were read
	Number   uint64  `json:"-"`        // of Position, to compare with the log's head
}

// position names a row. After a restore into a new cluster, or in a tenant that was created again, the number alone
// could mean another row.
type position struct {
	number uint64
	log    string // decides if the row is gone
	row    string // the start of its hash, or noRow
}

const noRow = "000000000000"

var positionForm = lazyregexp.New(`^([0-9]{1,18})-([0-9a-f]{8})([0-9a-f]{12})$`)

func (p position) String() string { return fmt.Sprintf("%d-%s%s", p.number, p.log, p.row) }

func parsePosition(text string) (position, error) {
	parts := positionForm.FindStringSubmatch(text)
	if parts == nil {
		return position{}, ErrBadPosition
	}
	number, err := strconv.ParseUint(parts[1], 10, 64)
	return position{number, parts[2], parts[3]}, err
}

func rowTag(line []byte) string {
	_, hash := cutHash(line)
	return cmp.Or(hash, noRow)[:len(noRow)]
}

func logTag(v *state.View, log string) string {
	cluster := v.Cluster()
	tenant := v.Tenant(chainOf(log))
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %d", cluster.GetId(), log, tenant.GetCreatedAt()))
	return hex.EncodeToString(sum[:4])
}

// ReadFeed returns the rows after a position, oldest first. v must be linearizable, or a position from another node
// could look like one of another history.
func ReadFeed(v *state.View, q FeedQuery) (p FeedPage, err error) {
	p = FeedPage{Items: []Entry{}}
	s, err := openSearch(v, q.Log, q.Filter)
	if err != nil {
		return p, err
	}
	defer s.finish(&err)

	at, err := s.resolve(q.After, logTag(v, q.Log))
	if err != nil {
		return p, err
	}

	var reads, size int
	err = s.EachPosition(q.Log, at.number+1, func(number uint64, tenant string, line []byte) bool {
		if p.More = len(p.Items) == q.Limit || reads == maxReads || size > maxFeedBytes; p.More {
			return false
		}
		p.Missed += number - at.number - 1
		at.number = number
		at.row = rowTag(line)
		if reads++; s.matches(tenant, line) {
			p.Items = append(p.Items, Entry{at.String(), tenant, bytes.Clone(line)})
			size += len(line)
		}
		return true
	})

	if !p.More && at.number < s.head.GetSeq() {
		p.Missed += s.head.GetSeq() - at.number
		at.number = s.head.GetSeq()
		at.row = noRow
	}

	p.Position = at.String()
	p.Number = at.number
	return p, err
}

// resolve returns the position that a reader means, if the log continues from there.
func (s *search) resolve(text, log string) (position, error) {
	switch text {
	case Start:
		return position{s.head.GetTrimmed(), log, noRow}, nil
	case Now:
		return s.positionAt(s.head.GetSeq(), log)
	}

	theirs, err := parsePosition(text)
	if err != nil {
		return theirs, err
	}
	ours, err := s.positionAt(theirs.number, log)
	if err != nil {
		return ours, err
	}

	same := ours.row == theirs.row
	if ours.row == noRow || theirs.row == noRow {
		same = ours.log == theirs.log
	}
	switch {
	case !same || ours.number > s.head.GetSeq():
		return ours, ErrOtherHistory
	case ours.number < s.head.GetTrimmed():
		return ours, ErrExpired
	}
	return ours, nil
}

func (s *search) positionAt(number uint64, log string) (position, error) {
	p := position{number, log, noRow}
	err := s.EachPosition(s.tenant, number, func(found uint64, _ string, line []byte) bool {
		if found == number {
			p.row = rowTag(line)
		}
		return false
	})
	return p, err
}
