package strictjson

import (
	"encoding/json/jsontext"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func refuseFalse(_ *jsontext.Decoder, token jsontext.Token) string {
	if token.Kind() == 'f' {
		return "false"
	}
	return ""
}

func TestAFaultNamesItsPlace(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("n", MaxName+1)
	for text, want := range map[string]*Fault{
		`{"a":[{"b":1}],"A":{"b":1}}`:  nil,
		`{"a":[0,{"b":1,"\u0062":2}]}`: {"a[1].b", Repeated},
		`{"0":{"a/b~":false}}`:         {"0.a/b~", "false"},
		`{"a":{"` + long + `":false}}`: {"a", "false"},
		`[[0,[[]]]]`:                   {"[0][1][0]", "the body is nested too deeply"},
		`{"a":[1,02]}`:                 {"a[1]", malformed},
		``:                             {"", malformed},
		`1 2`:                          {"", "something follows the JSON document"},
	} {
		assert.Equal(t, want, FindFault([]byte(text), 3, refuseFalse), text)
	}
}

func FuzzFindFault(f *testing.F) {
	for _, seed := range []string{`{"a":[1,{"b":null}]}`, `{"a":1,"a":2}`, `"\ud800"`, `[01]`, `{} x`, "\uFEFF{}"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		fault := FindFault(text, len(text), func(*jsontext.Decoder, jsontext.Token) string { return "" })
		assert.Equal(t, jsontext.Value(text).IsValid(), fault == nil, "%q: %v", text, fault)
	})
}
