package main

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

const (
	// maxImportRow limits the size of a row in bytes, so that an unclosed quote cannot load the whole file
	// into memory.
	maxImportRow = 1 << 20
	// maxImportColumns limits the number of columns.
	maxImportColumns = 200
)

// table reads a database export in CSV or in the tab-separated format of "mysql --batch". The first row holds
// the column names, which are case-insensitive. Unused columns are ignored.
type table struct {
	csv     *csv.Reader   // nil for tab-separated input
	tabs    *bufio.Reader // nil for CSV input
	source  *rowReader
	columns map[string]int
	width   int // number of columns in tab-separated input
	row     []string
	line    int
	bad     error // parse error of the current row only
	err     error // error that stopped reading the file
	stopped bool
}

// readTable detects the format of r, reads the header row and returns a table for the remaining rows.
func readTable(r io.Reader) (*table, error) {
	source := &rowReader{r: r, left: maxImportRow}
	head := bufio.NewReaderSize(source, 64<<10)
	if bom, _ := head.Peek(3); bytes.Equal(bom, []byte("\ufeff")) {
		_, _ = head.Discard(3) // it was peeked
	}
	first, _ := head.Peek(head.Size())
	first, _, _ = bytes.Cut(first, []byte("\n"))
	t := &table{source: source, columns: map[string]int{}}
	if bytes.Contains(first, []byte("\t")) {
		t.tabs = head
	} else {
		t.csv = csv.NewReader(head)
		t.csv.ReuseRecord = true
	}
	if !t.next() || t.bad != nil {
		return nil, errors.Join(errors.New("the first row must contain the names of the columns"), t.err, t.bad)
	}
	if len(t.row) > maxImportColumns {
		return nil, fmt.Errorf("it has more than %d columns", maxImportColumns)
	}
	for i, name := range t.row {
		t.columns[strings.ToUpper(strings.TrimSpace(name))] = i
	}
	return t, nil
}

// requireColumns returns an error that lists the named columns missing from the table, if any.
func (t *table) requireColumns(names ...string) error {
	names = slices.DeleteFunc(names, func(name string) bool { _, ok := t.columns[name]; return ok })
	if len(names) > 0 {
		return fmt.Errorf("it has no column %s; see docs/guides/migrate/from-wso2.md for the statement that exports the file", strings.Join(names, ", "))
	}
	return nil
}

// next advances to the next row. It returns false at the end of the file or on an error, which it stores in
// t.err.
func (t *table) next() bool {
	if t.stopped {
		return false
	}
	t.source.left = maxImportRow
	var broken *csv.ParseError
	if t.bad = nil; t.tabs != nil {
		t.row, t.err = t.readTabRow()
	} else {
		t.row, t.err = t.csv.Read()
	}
	switch {
	case errors.Is(t.err, io.EOF):
		t.err = nil
		return false
	case errors.As(t.err, &broken):
		t.line = broken.StartLine
		t.bad = broken.Err
		t.err = nil
		return true
	case t.err != nil:
		return false
	}
	if t.csv != nil {
		t.line, _ = t.csv.FieldPos(0)
	}
	return true
}

// readTabRow reads a tab-separated row. Quotes are ordinary characters, so a quote in a user's name cannot
// swallow the following rows.
func (t *table) readTabRow() ([]string, error) {
	for {
		text, err := t.tabs.ReadString('\n')
		if err != nil && (text == "" || !errors.Is(err, io.EOF)) {
			return nil, err
		}
		t.line++
		if text = strings.TrimRight(text, "\r\n"); text == "" {
			continue
		}
		row := strings.Split(text, "\t")
		if t.width == 0 {
			t.width = len(row)
		}
		if len(row) != t.width {
			return nil, &csv.ParseError{StartLine: t.line, Err: csv.ErrFieldCount}
		}
		return row, nil
	}
}

// stop ends the iteration over the rows: table.next returns false from now on.
func (t *table) stop() { t.stopped = true }

// get returns a column of the current row, or "" if the column is NULL or missing.
func (t *table) get(column string) string {
	i, ok := t.columns[column]
	if !ok || i >= len(t.row) {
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

// getBool returns a column of the current row as a boolean. It accepts the spellings of common databases.
func (t *table) getBool(column string) bool {
	return slices.Contains([]string{"1", "true", "t", "y", "yes", "\x01"}, strings.ToLower(t.get(column)))
}

// rowReader is a reader that fails when a row exceeds maxImportRow bytes.
type rowReader struct {
	r    io.Reader
	left int
}

func (r *rowReader) Read(b []byte) (int, error) {
	if r.left <= 0 {
		return 0, fmt.Errorf("a row is larger than %s; is a quote missing?", humanBytes(maxImportRow))
	}
	n, err := r.r.Read(b)
	r.left -= n
	return n, err
}
