package importer

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/progress"
)

const (
	// MaxRowBytes limits the size of a row in bytes, so that an unclosed quote cannot load the whole file
	// into memory.
	MaxRowBytes = 1 << 20
	// MaxColumns limits the number of columns.
	MaxColumns = 200
)

// Table reads a database export in CSV or in the tab-separated format of "mysql --batch". The first row holds
// the column names, which are case-insensitive. It remembers which columns were read.
type Table struct {
	csv     *csv.Reader   // nil for tab-separated input
	tabs    *bufio.Reader // nil for CSV input
	source  *rowReader
	columns map[string]int
	names   []string // of the columns, in upper case
	members Members  // the columns; the value is not blank if that of some row is not
	width   int      // number of columns in tab-separated input
	row     []string
	Line    int
	RowErr  error // parse error of the current row only
	Err     error // error that stopped reading the file
	stopped bool
}

// ReadTable detects the format of r, reads the header row and returns a table for the remaining rows.
func ReadTable(r io.Reader) (*Table, error) {
	source := &rowReader{r: r, left: MaxRowBytes}
	head := bufio.NewReaderSize(source, 64<<10)
	if bom, _ := head.Peek(3); bytes.Equal(bom, []byte("\ufeff")) {
		_, _ = head.Discard(3) // it was peeked
	}

	first, _ := head.Peek(head.Size())
	first, _, _ = bytes.Cut(first, []byte("\n"))
	t := &Table{source: source, columns: map[string]int{}, members: Members{}}
	if bytes.Contains(first, []byte("\t")) {
		t.tabs = head
	} else {
		t.csv = csv.NewReader(head)
		t.csv.ReuseRecord = true
	}

	if !t.Next() || t.RowErr != nil {
		return nil, errors.Join(errors.New("the first row must contain the names of the columns"), t.Err, t.RowErr)
	}
	if len(t.row) > MaxColumns {
		return nil, fmt.Errorf("it has more than %d columns", MaxColumns)
	}

	for i, name := range t.row {
		name = strings.ToUpper(strings.TrimSpace(name))
		t.columns[name] = i
		t.names = append(t.names, name)
		t.members[name] = &member{repeated: t.members[name] != nil}
	}
	return t, nil
}

// RequireColumns returns an error that lists the named columns missing from the table, if any.
func (t *Table) RequireColumns(names ...string) error {
	names = slices.DeleteFunc(names, t.HasColumn)
	if len(names) > 0 {
		return fmt.Errorf("it has no column %s; see docs/guides/migrate/from-wso2.md for the statement that exports the file", strings.Join(names, ", "))
	}
	return nil
}

// HasColumn reports whether the table has the named column.
func (t *Table) HasColumn(name string) bool {
	_, ok := t.columns[name]
	return ok
}

// Next advances to the next row. It returns false at the end of the file or on an error, which it stores in
// t.Err.
func (t *Table) Next() bool {
	if t.stopped {
		return false
	}

	t.source.left = MaxRowBytes
	t.RowErr = nil
	if t.tabs != nil {
		t.row, t.Err = t.readTabRow()
	} else {
		t.row, t.Err = t.csv.Read()
	}

	var parseErr *csv.ParseError
	switch {
	case errors.Is(t.Err, io.EOF):
		t.Err = nil
		return false
	case errors.As(t.Err, &parseErr):
		t.Line = parseErr.StartLine
		t.RowErr = parseErr.Err
		t.Err = nil
		return true
	case t.Err != nil:
		return false
	}

	if t.csv != nil {
		t.Line, _ = t.csv.FieldPos(0)
	}
	for i, name := range t.names {
		if column := t.members[name]; column.value == nil && t.cell(i) != "" {
			column.value = []byte("true")
		}
	}
	return true
}

// ListGaps returns the gaps of the columns, after the last row. See Members.ListGaps.
func (t *Table) ListGaps(harmless Harmless) []Gap { return t.members.ListGaps("the column", harmless) }

// readTabRow reads a tab-separated row. Quotes are ordinary characters, so a quote in a user's name cannot
// swallow the following rows.
func (t *Table) readTabRow() ([]string, error) {
	for {
		text, err := t.tabs.ReadString('\n')
		if err != nil && (text == "" || !errors.Is(err, io.EOF)) {
			return nil, err
		}
		t.Line++
		if text = strings.TrimRight(text, "\r\n"); text == "" {
			continue
		}
		row := strings.Split(text, "\t")
		if t.width == 0 {
			t.width = len(row)
		}
		if len(row) != t.width {
			return nil, &csv.ParseError{StartLine: t.Line, Err: csv.ErrFieldCount}
		}
		return row, nil
	}
}

// stop ends the iteration over the rows: table.Next returns false from now on.
func (t *Table) stop() { t.stopped = true }

// Get returns a column of the current row, or "" if the column is NULL or missing.
func (t *Table) Get(column string) string {
	i, ok := t.columns[column]
	if !ok {
		return ""
	}
	t.members[column].read = true
	return t.cell(i)
}

func (t *Table) cell(i int) string {
	if i >= len(t.row) {
		return ""
	}
	text := strings.TrimSpace(t.row[i])
	if text == "NULL" || text == `\N` {
		return ""
	}
	if t.tabs != nil && strings.Contains(text, `\`) {
		text = strings.NewReplacer(`\\`, `\`, `\t`, "\t", `\n`, "\n").Replace(text)
	}
	return text
}

// GetBool returns a column of the current row as a boolean. It accepts the spellings of common databases.
func (t *Table) GetBool(column string) bool {
	return slices.Contains([]string{"1", "true", "t", "y", "yes", "\x01"}, strings.ToLower(t.Get(column)))
}

// rowReader is a reader that fails when a row exceeds MaxRowBytes bytes.
type rowReader struct {
	r    io.Reader
	left int
}

func (r *rowReader) Read(b []byte) (int, error) {
	if r.left <= 0 {
		return 0, fmt.Errorf("a row is larger than %s; is a quote missing?", progress.FormatBytes(MaxRowBytes))
	}
	n, err := r.r.Read(b)
	r.left -= n
	return n, err
}
