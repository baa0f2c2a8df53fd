package scim

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestComparisonsFollowTheDataType(t *testing.T) {
	t.Parallel()
	doc := decode(t, `{"title":"Boss","externalId":"Xy","profileUrl":"https://a.example/Ann","active":true,
		"x509Certificates":[{"value":"QUJD"}],"meta":{"created":"2026-05-04T10:00:00.5Z"}}`)
	for _, tt := range []struct {
		attribute, operand string
		passing            []string
		isUnordered        bool
	}{
		{"title", `"bOSS"`, []string{"eq", "co", "sw", "ew", "ge", "le"}, false},
		{"title", `"BO"`, []string{"ne", "co", "sw", "gt", "ge"}, false},
		{"title", `"os"`, []string{"ne", "co", "lt", "le"}, false},
		{"title", `"SS"`, []string{"ne", "co", "ew", "lt", "le"}, false},
		{"title", `""`, []string{"ne", "co", "sw", "ew", "gt", "ge"}, false},
		{"nickName", `"x"`, []string{"ne"}, false},
		{"externalId", `"Xy"`, []string{"eq", "co", "sw", "ew", "ge", "le"}, false},
		{"externalId", `"xy"`, []string{"ne", "lt", "le"}, false},
		{"profileUrl", `"/ann"`, []string{"ne", "gt", "ge"}, false},
		{"profileUrl", `"/Ann"`, []string{"ne", "co", "ew", "gt", "ge"}, false},
		{"active", `true`, []string{"eq", "co", "sw", "ew"}, true},
		{"active", `"False"`, []string{"ne"}, true},
		{"x509Certificates", `"QUJD"`, []string{"eq", "co", "sw", "ew"}, true},
		{"x509Certificates.value", `"qujd"`, []string{"ne"}, true},
		{"meta.created", `"2026-05-04T10:00:00.5Z"`, []string{"eq", "co", "sw", "ew", "ge", "le"}, false},
		{"meta.created", `"2026-05-04T12:00:00.500+02:00"`, []string{"eq", "ge", "le"}, false},
		{"meta.created", `"2026-05-04T11:00:00+02:00"`, []string{"ne", "gt", "ge"}, false},
		{"meta.created", `"2026-05-04T10:00:01"`, []string{"ne", "lt", "le"}, false},
	} {
		var passing []string
		for i, operator := range []string{"eq", "ne", "co", "sw", "ew", "gt", "ge", "lt", "le"} {
			text := tt.attribute + " " + operator + " " + tt.operand
			c, err := Users.parseFilter(text)
			if isOrder := i >= 5; isOrder && tt.isUnordered {
				assert.ErrorIs(t, err, invalidFilter, text)
				continue
			}
			require.NoError(t, err, text)
			if c.matches(doc) {
				passing = append(passing, operator)
			}
		}
		assert.Equal(t, tt.passing, passing, "%s and %s", tt.attribute, tt.operand)
	}
}

func TestValuesMustHaveTheirDataType(t *testing.T) {
	t.Parallel()
	for dataType, tt := range map[string]struct{ good, bad []any }{
		typeString:    {[]any{"", "a"}, []any{true, 1.5, Object{}}},
		typeReference: {[]any{"https://a.example"}, []any{false, []any{}}},
		typeBoolean:   {[]any{true, false}, []any{"yes", 1.0}},
		typeBinary:    {[]any{"QUJD", "QUI=", "QQ=="}, []any{"QQ", "QUJD\n", "QU-_", true}},
		typeDateTime:  {[]any{"2026-05-04T10:00:00", "2026-05-04T10:00:00.123-08:00"}, []any{"2026-05-04", "2026-02-30T10:00:00Z", 1.0}},
	} {
		a := attribute{dataType: dataType}
		for _, value := range tt.good {
			assert.True(t, a.accepts(value), "%s %v", dataType, value)
		}
		for _, value := range tt.bad {
			assert.False(t, a.accepts(value), "%s %v", dataType, value)
		}
	}
}
