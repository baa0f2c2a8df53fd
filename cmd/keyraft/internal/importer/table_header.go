package importer

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/keyraft/keyraft/internal/textfile"
)

// headerSearchBytes is how far into a file its header may lie.
const headerSearchBytes = 64 << 10

// separators lists what may stand between the cells of a row.
const separators = "\t,;|"

// columnKey is the same for all spellings of a name, such as ACCOUNT_DISABLED, Account Disabled and accountDisabled.
func columnKey(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToUpper(r)
		}
		return -1
	}, name)
}

// ReadHeader finds the line that names the required columns, and with it the separator. It skips all that stands above that line.
// No error quotes the file, since what it takes for a name could be a secret.
func (t *Table) ReadHeader(required ...string) error {
	head, _ := t.in.Peek(headerSearchBytes) // a failed read shows again below
	if bytes.IndexByte(head, '\n') < 0 && bytes.Count(bytes.TrimSpace(head), []byte("\r")) > 0 {
		return errors.New("its lines end in CR alone, as on an old Macintosh; save it as CSV in UTF-8")
	}
	if bytes.HasPrefix(head, []byte("PK\x03\x04")) {
		return errors.New("it is a workbook or a ZIP file; save the sheet as CSV in UTF-8")
	}

	at := findHeader(head, required)
	line, _, _ := bytes.Cut(head[at.offset:], []byte("\n"))
	if err := textfile.Check(append(bytes.Repeat([]byte("\n"), at.above), line...)); err != nil {
		return err
	}
	const advice = "export the file as its guide in docs/guides/migrate shows"
	if len(at.missing) == len(required) {
		return fmt.Errorf("no row has the names of the columns, such as %s; %s", required[0], advice)
	}
	if len(at.missing) > 0 {
		return fmt.Errorf("it has no column %s; %s", strings.Join(at.missing, ", "), advice)
	}

	_, _ = t.in.Discard(at.offset) // it was peeked
	t.above, t.Line = at.above, at.above
	if at.separator != '\t' {
		t.csv = csv.NewReader(t.in)
		t.csv.Comma, t.csv.FieldsPerRecord, t.csv.TrimLeadingSpace, t.csv.ReuseRecord = at.separator, -1, true, true
	}
	if !t.readRow() || t.RowErr != nil {
		return fmt.Errorf("the names of the columns cannot be read: %w", cmp.Or(t.Err, t.RowErr))
	}
	return t.nameColumns()
}

// headerPlace is a line that may be the header.
type headerPlace struct {
	offset, above int // the bytes and the lines before it
	separator     rune
	missing       []string // the required columns that it lacks
}

// findHeader returns the first of the lines that lack the fewest of the required columns.
func findHeader(head []byte, required []string) headerPlace {
	best, at := headerPlace{missing: required}, headerPlace{}
	for line := range bytes.Lines(head) {
		for _, at.separator = range separators {
			keys := strings.Split(string(line), string(at.separator))
			for i, name := range keys {
				keys[i] = columnKey(name)
			}

			at.missing = slices.DeleteFunc(slices.Clone(required), func(name string) bool { return slices.Contains(keys, columnKey(name)) })
			if len(at.missing) < len(best.missing) {
				best = at
			}
		}
		if len(best.missing) == 0 {
			break
		}
		at.offset += len(line)
		at.above++
	}
	return best
}

// isHeader reports whether most cells of the current row, and at least two, are names of columns.
func (t *Table) isHeader() bool {
	names := 0
	for _, cell := range t.row {
		if key := columnKey(cell); key != "" && t.HasColumn(key) {
			names++
		}
	}
	return names >= 2 && 2*names > len(t.row)
}

// nameColumns takes the current row for the header.
func (t *Table) nameColumns() error {
	t.header = slices.Clone(t.row)
	names := t.header
	for len(names) > 0 && strings.TrimSpace(names[len(names)-1]) == "" { // a spreadsheet may add empty columns
		names = names[:len(names)-1]
	}
	if len(names) > MaxColumns {
		return fmt.Errorf("it has more than %d columns", MaxColumns)
	}

	for i, name := range names {
		name = cmp.Or(strings.ToUpper(strings.Join(strings.Fields(name), "_")), "#"+strconv.Itoa(i+1))
		earlier, isRepeated := t.columns[columnKey(name)]
		if isRepeated {
			name = t.names[earlier]
		}
		t.columns[columnKey(name)] = i
		t.names = append(t.names, name)
		t.members[name] = &member{repeated: isRepeated}
	}
	return nil
}

// HasColumn reports whether the table has the named column.
func (t *Table) HasColumn(name string) bool {
	_, ok := t.columns[columnKey(name)]
	return ok
}
