// Package wording lets one error text speak in the terms of the API, the command line and the portal.
//
// A text for administrators and developers names no HTTP method, query parameter, command or flag.
// If an option of the call would help, a clause after a semicolon names it, as in
//
//	the role is still used; to delete it anyway, use the option force
//
// The API then says ?force=true, and the command line --force. The portal has a button, and leaves the clause out.
package wording

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var option = regexp.MustCompile(`\bthe option ([a-z_]+)`)

// switches are the options that the API takes as query parameters.
var switches = []string{
	"force", "confirm_lockout", "discard_draft", "cut_off_accounts", "foreign", "exact", "dry_run", "grant_new_scopes", "withhold_new_scopes",
}

// ForAPI returns text with query parameters in place of the options. The others are fields of the request.
func ForAPI(text string) string {
	return rewrite(text, func(name string) string {
		if slices.Contains(switches, name) {
			return "?" + name + "=true"
		}
		return "the field " + name
	})
}

// ForPortal returns text without the clauses that name an option.
func ForPortal(text string) string { return rewrite(text, func(string) string { return "" }) }

// ForCommand returns text with flags in place of the options. flagOf returns a flag with its dashes, or "" if the
// command has none for the option. That clause is then left out.
func ForCommand(text string, flagOf func(option string) string) string { return rewrite(text, flagOf) }

// rewrite replaces each option by its term, and drops the clause of one whose term is "". The first clause always stays.
func rewrite(text string, termOf func(name string) string) string {
	var kept []string
	for clause := range strings.SplitSeq(text, "; ") {
		known := true
		worded := option.ReplaceAllStringFunc(clause, func(found string) string {
			term := termOf(option.FindStringSubmatch(found)[1])
			known = known && term != ""
			return term
		})
		if known {
			kept = append(kept, worded)
		} else if kept == nil {
			kept = append(kept, clause)
		}
	}
	return strings.Join(kept, "; ")
}

// TimeForms returns the clause that says how to write the time in an option. The portal has a date picker, and leaves it out.
func TimeForms(option string) string {
	return "the option " + option + " takes seconds since 1970, or a time such as 2030-01-31T12:00:00Z"
}

// DurationForms is like TimeForms, for a duration.
func DurationForms(option string) string {
	return "the option " + option + ` takes seconds, or a text such as "10m"`
}

// Duration writes a number of seconds in the largest unit in which it is whole, such as "90 minutes".
func Duration(seconds int64) string {
	count, unit := seconds, "second"
	for _, larger := range []struct {
		name string
		size int64
	}{{"minute", 60}, {"hour", 3600}, {"day", 86400}} {
		if seconds != 0 && seconds%larger.size == 0 {
			count, unit = seconds/larger.size, larger.name
		}
	}

	if count != 1 {
		unit += "s"
	}
	return strconv.FormatInt(count, 10) + " " + unit
}
