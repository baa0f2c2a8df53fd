package importer

import (
	"bufio"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/progress"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/textfile"
)

const (
	// MaxRowBytes limits the size of a row in bytes, so that an unclosed quote cannot load the whole file
	// into memory.
	MaxRowBytes = 1 << 20
	// MaxColumns limits the number of columns.
	MaxColumns = 200
)

// ErrNotText is the RowErr of a row whose cells are in their places, but not all of them UTF-8.
var ErrNotText = errors.New("it is not UTF-8; save the file as UTF-8")

// Table reads a database export in CSV or in the tab-separated format of "mysql --batch", also after a spreadsheet has saved it.
// It remembers which columns were read.
type Table struct {
	in      *bufio.Reader
	csv     *csv.Reader // nil for tab-separated input
	source  *rowReader
	columns map[string]int // by columnKey
	names   []string       // of the columns, in upper case
	members Members        // the columns; the value is not blank if that of some row is not
	header  []string
	above   int // the number of lines before the header
	row     []string
	Line    int
	RowErr  error // why the current row, or a cell that was asked for, cannot be read
	Err     error // error that stopped reading the file
	stopped bool
}

// NewTable returns a table for r. Call ReadHeader first.
func NewTable(r io.Reader) *Table {
	source := &rowReader{r: textfile.NewReader(r), left: MaxRowBytes}
	return &Table{in: bufio.NewReaderSize(source, headerSearchBytes), source: source, columns: map[string]int{}, members: Members{}}
}

// Next advances to the next row that has content. It returns false at the end of the file or on an error, which it stores in t.Err.
func (t *Table) Next() bool {
	for !t.stopped && t.readRow() {
		hasContent := slices.ContainsFunc(t.row, func(cell string) bool { return strings.TrimSpace(cell) != "" })
		if t.RowErr == nil && (!hasContent || slices.Equal(t.row, t.header)) { // exports that were joined repeat their header
			continue
		}
		if t.isHeader() {
			t.Err = fmt.Errorf("line %d begins another table, whose columns differ; import each table from a file of its own", t.Line)
			return false
		}
		if t.RowErr == nil {
			t.RowErr = t.checkRow()
		}
		return true
	}
	return false
}

func (t *Table) readRow() bool {
	t.source.left = MaxRowBytes
	t.RowErr = nil
	if t.csv == nil {
		t.row, t.Err = t.readTabRow()
	} else if t.row, t.Err = t.csv.Read(); t.Err == nil {
		line, _ := t.csv.FieldPos(0)
		t.Line = t.above + line
	}

	if parseErr, ok := errors.AsType[*csv.ParseError](t.Err); ok {
		t.Line = t.above + parseErr.StartLine
		t.RowErr = parseErr.Err
		t.Err = nil
	}
	if errors.Is(t.Err, io.EOF) {
		t.Err = nil
		return false
	}
	return t.Err == nil
}

// checkRow refuses a row that does not fit the header or is no text, and notes which columns have content.
func (t *Table) checkRow() error {
	width := len(t.names)
	if len(t.row) < width || strings.TrimSpace(strings.Join(t.row[width:], "")) != "" {
		return csv.ErrFieldCount
	}
	if slices.ContainsFunc(t.row, func(cell string) bool { return !utf8.ValidString(cell) }) {
		return ErrNotText
	}

	for i, name := range t.names {
		if column := t.members[name]; column.value == nil && t.cell(i) != "" {
			column.value = []byte("true")
		}
	}
	return nil
}

// ListGaps returns the gaps of the columns, after the last row. See Members.ListGaps.
func (t *Table) ListGaps(harmless Harmless) []Gap { return t.members.ListGaps("the column", harmless) }

// readTabRow reads a tab-separated row. Only the quotes around a whole cell count, as a spreadsheet writes them, so a quote in a
// user's name cannot swallow the following rows.
func (t *Table) readTabRow() ([]string, error) {
	text, err := t.in.ReadString('\n')
	if err != nil && (text == "" || !errors.Is(err, io.EOF)) {
		return nil, err
	}

	t.Line++
	row := strings.Split(strings.TrimRight(text, "\r\n"), "\t")
	for i, cell := range row {
		if len(cell) < 2 || cell[0] != '"' || cell[len(cell)-1] != '"' {
			continue
		}
		if inner := cell[1 : len(cell)-1]; !strings.Contains(strings.ReplaceAll(inner, `""`, ""), `"`) {
			row[i] = strings.ReplaceAll(inner, `""`, `"`)
		}
	}
	return row, nil
}

// explainFailure adds the path to t.Err. A file that has failed before its first row is the user's mistake.
func (t *Table) explainFailure(path string) error {
	if t.names == nil {
		return usage.Errorf("%s: %v", path, t.Err)
	}
	return fmt.Errorf("%s: %w", path, t.Err)
}

// stop ends the iteration over the rows: table.Next returns false from now on.
func (t *Table) stop() { t.stopped = true }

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
