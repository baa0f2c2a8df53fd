package audit

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// A term of the index begins with one of these letters (ADR 28). They are part of the stored format.
const (
	termAction  = "a" // followed by a hash, like the next three
	termKind    = "k"
	termTarget  = "t" // see facts.targets
	termActorID = "i" // the actor's ID or client
	termActor   = "n" // followed by the name, because a filter may give any part of it; without one: any name
	termNoLogin = "o"
	termTimes   = "w" // followed by the block's earliest and latest time in milliseconds; it lists no rows

	// termIncomplete lists the rows that lack their target's name or their closer verb. Each block has it, even without
	// rows, unless a release of format 1 or 2 has indexed it.
	termIncomplete = "m"

	// termFolded is followed by the hash of a target that has capital letters, in lower case. termUnfolded lists the rows for
	// whose termFolded there was no room. Each block has that, even without rows, unless it has no termFolded at all.
	termFolded   = "f"
	termUnfolded = "u"
)

// hashedTerm returns a term of fixed length. A collision costs only a read, as each row is checked again.
func hashedTerm(letter, value string) string {
	sum := sha256.Sum256([]byte(value))
	return letter + string(sum[:6])
}

// Indexer is a job on the leader that indexes each full block of rows, whatever its age, and starts the feed. It is
// not safe for concurrent use.
type Indexer struct {
	View    state.ViewFunc
	Propose command.Propose

	epoch, position uint64 // the feed's end at the last complete run
}

// Run brings the index of all tenants up to date.
func (x *Indexer) Run(ctx context.Context) error {
	v, err := x.View(ctx, state.Stale)
	if err != nil {
		return err
	}

	logs, err := v.OpenAuditLogs()
	if err != nil {
		return err
	}
	feed, err := logs.Head(state.AuditFeed)
	logs.Close()
	switch {
	case err != nil:
		return err
	case v.Epoch() == x.epoch && feed.GetSeq() == x.position:
		return nil
	}

	for _, tenant := range v.Tenants() {
		if tenant.GetDeletion() != nil {
			continue
		}
		if err := x.indexTenant(ctx, v, tenant.GetId()); err != nil {
			return err
		}
	}

	x.epoch = v.Epoch()
	x.position = feed.GetSeq()
	return nil
}

func (x *Indexer) indexTenant(ctx context.Context, v *state.View, tenant string) error {
	head, err := v.AuditHead(tenant)
	if err != nil {
		return err
	}
	for ; head.NextBlockEnd() <= head.GetSeq(); head.Indexed = head.NextBlockEnd() {
		c, err := indexBlock(v, tenant, head.NextBlockEnd())
		if err != nil {
			return err
		}
		if err := x.Propose.Commit(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// postings holds the rows of each term, counted from the start of their block.
type postings map[string][]uint32

func (p postings) addHashed(row uint32, letter string, values ...string) {
	slices.Sort(values)
	for _, value := range slices.Compact(values) {
		if value != "" {
			term := hashedTerm(letter, value)
			p[term] = append(p[term], row)
		}
	}
}

// indexBlock returns the command that indexes the block that ends with row last.
func indexBlock(v *state.View, tenant string, last uint64) (*command.IndexAudit, error) {
	logs, err := v.OpenAuditLogs()
	if err != nil {
		return nil, err
	}
	defer logs.Close()

	c := &command.IndexAudit{Tenant: tenant, UpTo: last}
	terms, actors, folded, names := postings{termIncomplete: nil}, postings{}, postings{}, newNamer(v, logs)
	first := state.AuditBlockStart(last)
	earliest, latest := int64(math.MaxInt64), int64(0)
	err = logs.EachRow(tenant, first, last, func(seq uint64, line []byte) bool {
		f, row := factsOf(line), uint32(seq-first)
		terms.addHashed(row, termAction, f.Action, f.Change)
		terms.addHashed(row, termKind, f.Kind)
		terms.addHashed(row, termTarget, f.targets()...)
		folded.addHashed(row, termFolded, foldCapitalized(f.targets())...)
		terms.addHashed(row, termActorID, f.ActorID, f.Client)
		actors[f.actors()] = append(actors[f.actors()], row)
		if !f.isLogin() {
			terms[termNoLogin] = append(terms[termNoLogin], row)
		}
		if names.nameTarget(tenant, &f) != "" || f.inferVerb() != "" {
			terms[termIncomplete] = append(terms[termIncomplete], row)
		}

		earliest, latest = min(earliest, f.millis()), max(latest, f.millis())
		if seq == last {
			_, c.LastHash = cutHash(line)
		}
		return true
	})

	times := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte(termTimes), uint64(earliest)), uint64(latest))
	terms[string(times)] = nil
	for _, term := range slices.Sorted(maps.Keys(terms)) {
		c.Terms = append(c.Terms, &state.AuditTerm{Term: []byte(term), Rows: terms[term]})
	}
	addActors(c, actors)
	addFolded(c, folded)
	return c, cmp.Or(err, names.err)
}

// foldCapitalized returns those of the texts that folding changes, folded.
func foldCapitalized(texts []string) (folded []string) {
	for _, text := range texts {
		if lower := fold(text); lower != text {
			folded = append(folded, lower)
		}
	}
	return folded
}

// What a command keeps free for the terms that list the rows without room, and what it spends on a term beside its content.
const reserve, framing = 8 << 10, 3

// addFolded adds the folded targets while they fit into the command.
func addFolded(c *command.IndexAudit, folded postings) {
	room := command.MaxCommand - reserve - proto.Size(c)
	var unfolded []uint32
	for _, hash := range slices.Sorted(maps.Keys(folded)) {
		term := &state.AuditTerm{Term: []byte(hash), Rows: folded[hash]}
		if room -= proto.Size(term) + framing; room < 0 {
			unfolded = append(unfolded, term.GetRows()...)
		} else {
			c.Terms = append(c.Terms, term)
		}
	}

	slices.Sort(unfolded)
	c.Terms = append(c.Terms, &state.AuditTerm{Term: []byte(termUnfolded), Rows: slices.Compact(unfolded)})
}

// addActors adds the actors' names while they fit into the command. The hashed terms take at most 117 KiB.
func addActors(c *command.IndexAudit, actors postings) {
	room := command.MaxCommand - reserve - proto.Size(c)
	anyName := &state.AuditTerm{Term: []byte(termActor)}
	for _, name := range slices.Sorted(maps.Keys(actors)) {
		term := &state.AuditTerm{Term: []byte(termActor + name), Rows: actors[name]}
		if room -= proto.Size(term) + framing; room < 0 || name == "" || len(name) > maxValue {
			anyName.Rows = append(anyName.Rows, term.GetRows()...)
		} else {
			c.Terms = append(c.Terms, term)
		}
	}
	c.Terms = append(c.Terms, anyName)
}
