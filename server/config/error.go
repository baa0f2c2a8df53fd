package config

import (
	"fmt"
	"strings"
)

// Error is one configuration error, with its location, key, problem and suggested fix. It never contains a
// secret. The command line exits with code 2 for it.
type Error struct {
	Where   string // "keyraft.yaml:12", "environment KEYRAFT_ISSUER", "flag --issuer"; empty for a default
	Key     string // "raft.heartbeat_timeout"; empty when the file can't be read at all
	Problem string
	Fix     string

	relatedKeys []string // if Key was not set, the first of these that was set gives the location
}

// NewError returns an Error for a problem found at startup, such as a missing file. Use Settings.Locate to
// add where the setting was defined.
func NewError(key, problem, fix string) *Error {
	return &Error{Key: key, Problem: problem, Fix: fix}
}

// Error formats the location, key, problem and fix as one line.
func (e *Error) Error() string {
	var b strings.Builder
	for _, part := range []string{e.Where, e.Key} {
		if part != "" {
			b.WriteString(part + ": ")
		}
	}
	b.WriteString(e.Problem)
	if e.Fix != "" {
		b.WriteString("; " + e.Fix)
	}
	return b.String()
}

// Errors lists all errors in a configuration, in file order.
type Errors []*Error

// Error returns the first error and the keys of the others.
func (e Errors) Error() string {
	switch len(e) {
	case 0:
		return "no error"
	case 1:
		return e[0].Error()
	}
	const most = 5
	var keys []string
	for _, err := range e[1:] {
		if len(keys) == most {
			keys = append(keys, "…")
			break
		}
		keys = append(keys, err.Key)
	}
	return fmt.Sprintf("%v (also wrong: %s; 'keyraft config check' lists all errors)", e[0], strings.Join(keys, ", "))
}

// Unwrap returns the individual errors, for errors.As.
func (e Errors) Unwrap() []error {
	all := make([]error, len(e))
	for i, err := range e {
		all[i] = err
	}
	return all
}

// ClosestMatch returns the candidate most similar to word, or "" if none is close enough to be a typo.
func ClosestMatch(word string, candidates []string) string {
	if len(word) > 80 { // no key is this long; limits the cost of a hostile file
		return ""
	}
	best, limit := "", max(2, len(word)/3)+1
	for _, c := range candidates {
		if d := editDistance(word, c); d < limit {
			best, limit = c, d
		}
	}
	return best
}

// editDistance returns the bytewise Levenshtein distance between a and b.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
