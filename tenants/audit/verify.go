package audit

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
)

// Verified describes a range of audit rows whose hash chain is intact.
type Verified struct {
	Rows  int    `json:"rows"`
	First uint64 `json:"first_seq"`
	Last  uint64 `json:"last_seq"`
	Hash  string `json:"last_hash"` // covers all rows up to Last; store a copy elsewhere
}

// TamperedError identifies the first audit row that was changed or removed.
type TamperedError struct {
	Line int    // line of the input, starting at 1
	Seq  uint64 // actual or expected sequence number
	Why  string
}

// Error describes where the audit log was tampered with.
func (e *TamperedError) Error() string {
	return fmt.Sprintf("row %d (line %d) was tampered with: %s", e.Seq, e.Line, e.Why)
}

// UnverifiableError names the rows of a reader's export in which a webhook's URL is hidden. Nothing else is wrong with the log.
type UnverifiableError struct {
	Seqs []uint64 // at least one
}

// Error says which rows a reader cannot verify, and who can.
func (e *UnverifiableError) Error() string {
	rows := fmt.Sprintf("row %d", e.Seqs[0])
	if len(e.Seqs) > 1 {
		rows += fmt.Sprintf(" and %d more", len(e.Seqs)-1)
	}
	return "a reader cannot verify " + rows + ", where a webhook's URL is hidden from her; all other rows match their hashes, " +
		"but let an administrator verify the log"
}

// link holds the fields of an audit row that are needed to verify the hash chain.
type link struct {
	Seq    uint64 `json:"seq"`
	Prev   string `json:"prev"`
	Action string `json:"action"`
	Kind   string `json:"kind"`
	After  struct {
		LastSeq  uint64 `json:"last_seq"`
		LastHash string `json:"last_hash"`
	} `json:"after"`
}

const hashField = `,"hash":"`

// Verify reads audit rows (one per line, oldest first) and checks each row's hash and its link to the
// previous row. If the oldest rows are missing, a later row must record their deletion. The error is a
// *TamperedError, a read error, or else an *UnverifiableError.
func Verify(in io.Reader) (*Verified, error) {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 1<<20)

	var hidden []uint64
	out, missing := &Verified{}, ""
	for lines.Scan() {
		line := lines.Bytes()
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		out.Rows++
		tamperedError := func(why string) error { return &TamperedError{out.Rows, out.Last + 1, why} }

		body, hash := cutHash(line)
		if body == nil {
			return nil, tamperedError("it does not end with its hash")
		}

		l := link{}
		err := json.Unmarshal(body, &l)
		switch {
		case hashOf(body) == hash:
		case l.Kind == "webhook" && bytes.Contains(body, []byte(readerMark)): // its hash still links its neighbours
			hidden = append(hidden, l.Seq)
		default:
			return nil, tamperedError("its hash does not match its content")
		}
		if err != nil {
			return nil, tamperedError("it is not a JSON object")
		}

		switch {
		case out.Rows == 1:
			if out.First = l.Seq; l.Seq > 1 {
				missing = fmt.Sprint(l.Seq-1, l.Prev)
			} else if l.Prev != "" {
				return nil, tamperedError("the first row refers to a previous row")
			}
		case l.Seq != out.Last+1:
			return nil, tamperedError(fmt.Sprintf("found row %d in its place", l.Seq))
		case l.Prev != out.Hash:
			return nil, tamperedError("it does not link to the previous row")
		}

		if l.Action == "trim" && l.Kind == "audit" && fmt.Sprint(l.After.LastSeq, l.After.LastHash) == missing {
			missing = ""
		}
		out.Last = l.Seq
		out.Hash = hash
	}
	if err := lines.Err(); err != nil {
		return nil, err
	}

	if missing != "" {
		return nil, &TamperedError{1, out.First - 1, "it is missing, and no later row shows that retention deleted it; export the whole log"}
	}
	if hidden != nil {
		return nil, &UnverifiableError{hidden}
	}
	return out, nil
}

func hashOf(body []byte) string {
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:])
}

// isIntact reports whether a line matches its own hash. It may end with a line break.
func isIntact(line []byte) bool {
	body, hash := cutHash(bytes.TrimSuffix(line, []byte("\n")))
	return body != nil && hashOf(body) == hash
}

// cutHash splits a line into the hashed content and the hash. body is nil if the line has no hash.
func cutHash(line []byte) (body []byte, hash string) {
	at := len(line) - len(hashField) - 2*sha256.Size - len(`"}`)
	if at < 1 || !bytes.HasPrefix(line[at:], []byte(hashField)) || !bytes.HasSuffix(line, []byte(`"}`)) {
		return nil, ""
	}
	hash = string(line[at+len(hashField) : len(line)-len(`"}`)])
	return append(bytes.Clone(line[:at]), '}'), hash
}
