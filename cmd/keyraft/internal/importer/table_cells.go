package importer

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// A cell that cannot be read sets Table.RowErr, so callers must look at that after they have converted a row.

var (
	// MySQL writes a BIT as a byte, and spreadsheets use the words of their language.
	wordsForTrue  = append(strings.Fields(`1 true t y yes wahr ja vrai oui verdadero vero verdadeiro waar`), "\x01")
	wordsForFalse = append(strings.Fields(`0 false f n no falsch nein faux non falso onwaar \0`), "\x00", "")

	// zeroFraction matches a whole number as pandas writes it, such as 3600.0. Three zeros could be a group of digits.
	zeroFraction = lazyregexp.New(`^(-?\d+)[.,]00?$`)

	spreadsheetErrors = strings.Fields("#NAME? #VALUE! #REF! #N/A #NUM! #DIV/0! #ERROR! #WERT! #BEZUG! #NV #NOM? #VALEUR!")
)

// Get returns a column of the current row, or "" if the column is NULL or missing.
func (t *Table) Get(column string) string {
	i, ok := t.columns[columnKey(column)]
	if !ok {
		return ""
	}

	t.members[t.names[i]].read = true
	text := t.cell(i)
	if strings.HasPrefix(text, "#") && slices.Contains(spreadsheetErrors, text) {
		t.refuseCell(column, "is "+text+", since a spreadsheet took it for a formula; export the file again")
	}
	return text
}

func (t *Table) cell(i int) string {
	if i >= len(t.row) {
		return ""
	}
	text := strings.TrimSpace(t.row[i])
	if text == "NULL" || text == `\N` {
		return ""
	}
	if t.csv == nil && strings.Contains(text, `\`) {
		text = strings.NewReplacer(`\\`, `\`, `\t`, "\t", `\n`, "\n").Replace(text)
	}
	return text
}

// refuseCell keeps the first reason. It does not quote the cell, into which a secret may have slipped.
func (t *Table) refuseCell(column, reason string) {
	if t.RowErr == nil {
		t.RowErr = fmt.Errorf("%s %s", column, reason)
	}
}

// GetKeyword returns a column in upper case.
func (t *Table) GetKeyword(column string) string { return strings.ToUpper(t.Get(column)) }

// GetDigits returns a column without the fraction of zeros that a whole number may have got.
func (t *Table) GetDigits(column string) string {
	return zeroFraction.ReplaceAllString(t.Get(column), "$1")
}

// GetBool returns a column as a boolean. An empty one is false.
func (t *Table) GetBool(column string) bool {
	word := strings.ToLower(t.GetDigits(column))
	isTrue := slices.Contains(wordsForTrue, word)
	if !isTrue && !slices.Contains(wordsForFalse, word) {
		t.refuseCell(column, "is neither true nor false; write one of the two")
	}
	return isTrue
}

// GetNumber returns a column as a whole number. An empty one is 0, and so is N/A, which WSO2 writes for a default.
func (t *Table) GetNumber(column string) int64 {
	digits := t.GetDigits(column)
	if digits == "" || strings.EqualFold(digits, "N/A") {
		return 0
	}

	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil {
		t.refuseCell(column, "is not a whole number; write only its digits")
	}
	return n
}
