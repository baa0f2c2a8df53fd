package audit

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"math/big"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// maxReads limits the rows that one page costs. A block's index counts as one.
	maxReads = 20_000
	// maxRun is how many neighbouring rows are read at a time.
	maxRun = 64
)

// search is a filter at work on one tenant's log.
type search struct {
	*state.AuditLogs
	tenant  string
	head    *state.AuditHead
	filter  Filter
	matches func(line []byte) bool
	terms   []string // a matching row has them all; the rarest comes first
}

func openSearch(v *state.View, tenant string, f Filter) (*search, error) {
	logs, err := v.OpenAuditLogs()
	if err != nil {
		return nil, err
	}
	s := &search{AuditLogs: logs, tenant: tenant, filter: f, matches: f.matcher()}
	if s.head, err = logs.Head(tenant); err != nil {
		logs.Close()
		return nil, err
	}
	for _, by := range []struct{ letter, value string }{{termTarget, f.Target}, {termKind, f.Kind}, {termAction, f.Action}} {
		if by.value != "" {
			s.terms = append(s.terms, hashedTerm(by.letter, by.value))
		}
	}
	if f.HideLogins {
		s.terms = append(s.terms, termNoLogin)
	}
	return s, nil
}

// run is a range of sequence numbers, both inclusive.
type run struct{ from, to uint64 }

// findRuns returns the rows that may match, in order, from the start of a block to its row last. isTooOld says that
// the block ends before Filter.Since.
func (s *search) findRuns(last uint64) (runs []run, isTooOld bool, err error) {
	block := state.AuditBlockStart(last)
	rows := big.NewInt(-1) // a set of bits, with all of them set
	if s.head.IsIndexed(last) {
		if isTooOld, err = s.narrow(block, rows); err != nil || rows.Sign() == 0 {
			return nil, isTooOld, err
		}
	}

	all := rows.Sign() < 0
	for seq := max(block, s.head.GetTrimmed()+1); seq <= last; seq++ {
		switch end := len(runs) - 1; {
		case !all && rows.Bit(int(seq-block)) == 0:
		case end >= 0 && runs[end].to+1 == seq && seq-runs[end].from < maxRun:
			runs[end].to = seq
		default:
			runs = append(runs, run{seq, seq})
		}
	}
	return runs, false, nil
}

// narrow clears the bits of the block's rows that the index rules out.
func (s *search) narrow(block uint64, rows *big.Int) (isTooOld bool, err error) {
	lookUp := func(prefix string, fn func(rest []byte, listed []uint32)) {
		if err == nil && rows.Sign() != 0 {
			err = s.EachTerm(s.tenant, block, []byte(prefix), fn)
		}
	}

	if s.filter.Since != 0 || s.filter.Until != 0 {
		lookUp(termTimes, func(times []byte, _ []uint32) {
			earliest, latest := int64(binary.BigEndian.Uint64(times)), int64(binary.BigEndian.Uint64(times[8:]))
			if isTooOld = latest < s.filter.Since; !s.filter.overlaps(earliest, latest) {
				rows.SetInt64(0)
			}
		})
	}

	found := new(big.Int)
	collect := func(_ []byte, listed []uint32) {
		for _, row := range listed {
			found.SetBit(found, int(row), 1)
		}
	}
	for _, term := range s.terms {
		lookUp(term, collect)
		rows.And(rows, found)
		found.SetInt64(0)
	}

	if actor := s.filter.Actor; actor != "" {
		lookUp(hashedTerm(termActorID, actor), collect)
		lookUp(termActor, func(name []byte, listed []uint32) {
			if len(name) == 0 || bytes.Contains(name, []byte(actor)) {
				collect(nil, listed)
			}
		})
		rows.And(rows, found)
	}
	return isTooOld, err
}

// Page is a part of a tenant's log, newest first.
type Page struct {
	Rows   []json.RawMessage // as stored, so that their hashes can be verified
	Before uint64            // where the next page starts; 0 at the end
	reads  int
}

// List returns up to limit matching rows whose sequence numbers are below before, which must not be 0. A page may be
// short or empty before the end.
func List(v *state.View, tenant string, f Filter, before uint64, limit int) (Page, error) {
	p := Page{Rows: []json.RawMessage{}}
	s, err := openSearch(v, tenant, f)
	if err != nil {
		return p, err
	}
	defer s.Close()
	for last := min(before-1, s.head.GetSeq()); last > s.head.GetTrimmed(); last = state.AuditBlockStart(last) - 1 {
		if p.reads++; p.reads > maxReads {
			p.Before = last + 1
			break
		}
		runs, isTooOld, err := s.findRuns(last)
		if err != nil || isTooOld {
			return p, err
		}
		for _, r := range slices.Backward(runs) {
			if err := s.addRun(&p, r, limit); err != nil || len(p.Rows) == limit {
				return p, err
			}
		}
	}
	return p, nil
}

// addRun adds the matching rows of r to p until it is full.
func (s *search) addRun(p *Page, r run, limit int) error {
	var lines []json.RawMessage
	var seqs []uint64
	err := s.EachRow(s.tenant, r.from, r.to, func(seq uint64, line []byte) bool {
		if p.reads++; s.matches(line) {
			lines, seqs = append(lines, bytes.Clone(line)), append(seqs, seq)
		}
		return true
	})
	for i := len(lines) - 1; i >= 0 && len(p.Rows) < limit; i-- {
		if p.Rows = append(p.Rows, lines[i]); len(p.Rows) == limit && seqs[i] > s.head.GetTrimmed()+1 {
			p.Before = seqs[i]
		}
	}
	return err
}

// Export writes a tenant's matching rows, one per line and write, oldest first. Verify can check an unfiltered export.
func Export(ctx context.Context, v *state.View, tenant string, f Filter, to io.Writer) error {
	s, err := openSearch(v, tenant, f)
	if err != nil {
		return err
	}
	defer s.Close()
	for last := s.head.GetTrimmed(); last < s.head.GetSeq() && ctx.Err() == nil; {
		last = min(state.AuditBlockStart(last+1)+state.AuditBlockRows-1, s.head.GetSeq())
		runs, _, err := s.findRuns(last)
		if err != nil {
			return err
		}
		for _, r := range runs {
			var failed error
			err := s.EachRow(tenant, r.from, r.to, func(_ uint64, line []byte) bool {
				if s.matches(line) {
					_, failed = to.Write(append(bytes.Clone(line), '\n'))
				}
				return failed == nil
			})
			if err := errors.Join(err, failed); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}
