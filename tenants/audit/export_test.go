package audit

// SetBatch sets the number of rows that one command deletes.
func (t *Trimmer) SetBatch(rows uint64) { t.batch = rows }

// Reads returns how many rows and blocks the page has cost.
func (p Page) Reads() int { return p.reads }

// Matches applies the filter without any shortcut.
func (f Filter) Matches(line []byte) bool { return f.matches(factsOf(line)) }

// TermIncomplete is the term of the index that formats 1 and 2 lack.
const TermIncomplete = termIncomplete

// TermUnfolded is the term of the index by which a block shows that it has folded its targets.
const TermUnfolded = termUnfolded

// TargetTerm returns the term of the index for a target.
func TargetTerm(target string) string { return hashedTerm(termTarget, target) }
