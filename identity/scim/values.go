package scim

import (
	"encoding/base64"
	"strconv"
	"strings"
	"time"

	parser "github.com/scim2/filter-parser/v2"
)

// accepts reports whether value has the data type of a simple attribute (RFC 7643 §2.3).
func (a *attribute) accepts(value any) bool {
	text, isText := value.(string)
	switch a.dataType {
	case typeBoolean:
		_, ok := value.(bool)
		return ok
	case typeDateTime:
		_, ok := parseDateTime(text)
		return ok
	case typeBinary:
		_, err := base64.StdEncoding.DecodeString(text)
		return isText && err == nil && !strings.ContainsAny(text, "\r\n") // the decoder skips line breaks
	}
	return isText
}

// parseDateTime reads an xsd:dateTime. One without a time zone is in UTC.
func parseDateTime(text string) (time.Time, bool) {
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		t, err = time.Parse(time.RFC3339, text+"Z")
	}
	return t, err == nil
}

// comparison returns the test of one value of a against wanted, which a accepts (RFC 7644 §3.4.2.2).
// It returns nil if the data type has no such operator.
func (a *attribute) comparison(operator parser.CompareOperator, wanted any) func(value any) bool {
	operand := a.comparableText(wanted)
	if finds := substringOperators[operator]; finds != nil {
		return func(value any) bool { return finds(a.comparableText(value), operand) }
	}

	holds := orderOperators[operator]
	isUnordered := a.dataType == typeBoolean || a.dataType == typeBinary
	if holds == nil || isUnordered && operator != parser.EQ && operator != parser.NE {
		return nil
	}

	if a.dataType == typeDateTime {
		moment, _ := parseDateTime(textOf(wanted))
		return func(value any) bool {
			t, ok := parseDateTime(textOf(value))
			return ok && holds(t.Compare(moment))
		}
	}
	return func(value any) bool { return holds(strings.Compare(a.comparableText(value), operand)) }
}

var substringOperators = map[parser.CompareOperator]func(value, operand string) bool{
	parser.CO: strings.Contains,
	parser.SW: strings.HasPrefix,
	parser.EW: strings.HasSuffix,
}

var orderOperators = map[parser.CompareOperator]func(order int) bool{
	parser.EQ: func(order int) bool { return order == 0 },
	parser.NE: func(order int) bool { return order != 0 },
	parser.GT: func(order int) bool { return order > 0 },
	parser.GE: func(order int) bool { return order >= 0 },
	parser.LT: func(order int) bool { return order < 0 },
	parser.LE: func(order int) bool { return order <= 0 },
}

// comparableText returns a value as text, in lower case unless its case matters.
func (a *attribute) comparableText(value any) string {
	if truth, ok := value.(bool); ok {
		return strconv.FormatBool(truth)
	}
	if a.caseExact {
		return textOf(value)
	}
	return strings.ToLower(textOf(value))
}
