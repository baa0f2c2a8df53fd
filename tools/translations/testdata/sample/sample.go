// Package sample is the input of TestExtractMessages.
package sample

import "github.com/keyraft/keyraft/internal/l10n"

type field struct {
	name  string
	label string `l10n:"text"`
}

func reject(_, format string, args ...any) error { return l10n.Errorf(format, args...) }

func advice() string { return "result" }

var (
	_ = field{"name", "label"}
	_ = reject("field", "wrapped %s", "argument")
	_ = l10n.Format("%s: %s", "argument", l10n.New(advice()))
)
