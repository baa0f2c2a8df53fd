package audit

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"math/big"
	"slices"
	"strings"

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
	names   *namer // nil: rows count only by what they say themselves
	matches func(tenant string, line []byte) bool
	terms   []wantedTerm // a matching row has them all; the rarest comes first
}

// wantedTerm is a term that a filter asks for.
type wantedTerm struct {
	term         string
	mayBeMissing bool   // a row of format 1 can match without having it in the index
	folded       string // the term of a row that has the value with capital letters, or ""
}

// openSearch starts a search, which the caller must finish.
func openSearch(v *state.View, tenant string, f Filter) (*search, error) {
	logs, err := v.OpenAuditLogs()
	if err != nil {
		return nil, err
	}
	s, err := newSearch(logs, tenant, f, newNamer(v, logs))
	if err != nil {
		logs.Close()
	}
	return s, err
}

// finish closes the search, and sets *err if a name could not be read, since rows may then be missing.
func (s *search) finish(err *error) {
	s.Close()
	*err = cmp.Or(*err, s.names.err)
}

func newSearch(logs *state.AuditLogs, tenant string, f Filter, names *namer) (*search, error) {
	head, err := logs.Head(tenant)
	if err != nil {
		return nil, err
	}

	s := &search{AuditLogs: logs, tenant: tenant, head: head, filter: f, names: names, matches: f.matcher(names)}
	switch target := fold(f.Target); {
	case target == "":
	case names == nil: // it looks for an ID
		s.terms = append(s.terms, wantedTerm{term: hashedTerm(termTarget, f.Target)})
	default:
		s.terms = append(s.terms, wantedTerm{hashedTerm(termTarget, target), true, hashedTerm(termFolded, target)})
	}

	// Actions and kinds are in lower case, but for the ways to sign in.
	if kind := fold(f.Kind); kind != "" && !strings.HasPrefix(kind, KindLogin+" ") {
		s.terms = append(s.terms, wantedTerm{term: hashedTerm(termKind, kind)})
	}
	if f.Action != "" {
		s.terms = append(s.terms, wantedTerm{term: hashedTerm(termAction, fold(f.Action)), mayBeMissing: names != nil && f.asksForCloserVerb()})
	}
	if f.HideLogins {
		s.terms = append(s.terms, wantedTerm{term: termNoLogin})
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
	lookUp := func(prefix string, fn termFunc) {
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
	for _, wanted := range s.terms {
		lookUp(wanted.term, collect)
		if wanted.mayBeMissing {
			collectIncomplete(lookUp, collect)
		}
		if wanted.folded != "" && !collectFolded(lookUp, wanted.folded, collect) {
			found.SetInt64(-1)
		}
		rows.And(rows, found)
		found.SetInt64(0)
	}

	if actor := s.filter.Actor; actor != "" {
		lookUp(hashedTerm(termActorID, actor), collect)
		lookUp(termActor, func(name []byte, listed []uint32) {
			if len(name) == 0 || hasPart(string(name), actor) || hasPart(s.nameTerm(name), actor) {
				collect(nil, listed)
			}
		})
		rows.And(rows, found)
	}
	return isTooOld, err
}

// nameTerm returns the name that the actor in a term of the index lacks, or "".
func (s *search) nameTerm(actors []byte) string {
	if bytes.ContainsRune(actors, '\n') { // see facts.actors
		return ""
	}
	return s.names.nameActor(s.tenant, string(actors))
}

// termFunc gets the rest of a term after the prefix that was looked up, and its rows.
type termFunc = func(rest []byte, listed []uint32)

// collectFolded passes on the rows of a block that may have a target in other letter case. It reports false if the index cannot tell.
func collectFolded(lookUp func(prefix string, fn termFunc), term string, collect termFunc) (isKnown bool) {
	lookUp(termUnfolded, func(_ []byte, listed []uint32) {
		isKnown = true
		collect(nil, listed)
	})
	lookUp(term, collect)
	return isKnown
}

// collectIncomplete passes on the rows of a block whose target's name or closer verb may be missing in its index.
func collectIncomplete(lookUp func(prefix string, fn termFunc), collect termFunc) {
	var listsThem bool
	lookUp(termIncomplete, func(_ []byte, listed []uint32) {
		listsThem = true
		collect(nil, listed)
	})
	if listsThem {
		return
	}

	// Format 1 has also left the names in about out of the index.
	for _, kind := range slices.Concat(namedKinds, []string{"subscription", "application key"}) {
		lookUp(hashedTerm(termKind, kind), collect)
	}
	lookUp(hashedTerm(termAction, "delete"), collect)
}

// Page is a part of a tenant's log, newest first.
type Page struct {
	Rows   []json.RawMessage // as stored, so that their hashes can be verified
	Before uint64            // where the next page starts; 0 at the end
	reads  int
}

// List returns up to limit matching rows whose sequence numbers are below before, which must not be 0. A page may be
// short or empty before the end.
func List(v *state.View, tenant string, f Filter, before uint64, limit int) (p Page, err error) {
	p = Page{Rows: []json.RawMessage{}}
	s, err := openSearch(v, tenant, f)
	if err != nil {
		return p, err
	}
	defer s.finish(&err)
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
		if p.reads++; s.matches(s.tenant, line) {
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
func Export(ctx context.Context, v *state.View, tenant string, f Filter, to io.Writer) (err error) {
	s, err := openSearch(v, tenant, f)
	if err != nil {
		return err
	}
	defer s.finish(&err)

	var failed error
	err = s.eachMatch(ctx, func(line []byte) bool {
		_, failed = to.Write(append(bytes.Clone(line), '\n'))
		return failed == nil
	})
	return errors.Join(err, failed)
}

// eachMatch calls fn for the matching rows, oldest first, until it returns false. fn must not keep the line.
func (s *search) eachMatch(ctx context.Context, fn func(line []byte) bool) error {
	goesOn := true
	for last := s.head.GetTrimmed(); last < s.head.GetSeq() && ctx.Err() == nil; {
		last = min(state.AuditBlockStart(last+1)+state.AuditBlockRows-1, s.head.GetSeq())
		runs, _, err := s.findRuns(last)
		if err != nil {
			return err
		}
		for _, r := range runs {
			err := s.EachRow(s.tenant, r.from, r.to, func(_ uint64, line []byte) bool {
				goesOn = !s.matches(s.tenant, line) || fn(line)
				return goesOn
			})
			if err != nil || !goesOn {
				return err
			}
		}
	}
	return ctx.Err()
}
