package importer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

type testRecord struct {
	Name           string
	Enabled        *bool
	Size           int64
	Lists          map[string][]string
	Keys           []struct{ Kind string }
	Children       []testRecord
	Settings, Rest Members
}

func listWhat(gaps []Gap) (texts []string) {
	for _, gap := range gaps {
		texts = append(texts, gap.What)
	}
	return texts
}

func TestEveryMemberIsReadHarmlessOrReported(t *testing.T) {
	t.Parallel()
	var record testRecord
	require.NoError(t, Decode([]byte(`{"name":7,"enabled":"true","size":"3","lists":{"a":"x"},"id":"x","saml.a":1,"mode":"strict","level":0,
		"empty":[ ],"none":null,"allow":false,"keys":[{"kind":"a","pin":"1234"},{"pin":""}],"settings":{"used":1,"odd":"x"},
		"children":[{"name":"first","size":1}],"children":[{"name":"last"}]}`), &record))
	assert.Equal(t, "7 true 3 map[a:[x]]", fmt.Sprint(record.Name, " ", *record.Enabled, record.Size, record.Lists))
	assert.Equal(t, []testRecord{{Name: "last", Rest: Members{}}}, record.Children)
	assert.Equal(t, []string{
		`member "allow" is not converted`, `member "children" is repeated, and only the last counts`,
		`member "keys.pin" is not converted`, `member "mode" is not converted`,
	}, listWhat(record.Rest.ListGaps("member", Harmless{"id", "saml.*", "mode=lax", "level=0"})))

	assert.Equal(t, 1, Read[int](record.Settings, "used"))
	assert.Zero(t, Read[int](record.Settings, "odd"))
	assert.Equal(t, []string{`setting "odd" is not converted`}, listWhat(record.Settings.ListGaps("setting", nil)))
}

func TestDecodeErrorsNameThePlace(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"children":[{},{"size":"secret"}]}`: "$.children[1].size must be a whole number",
		`{"enabled":"yes"}`:                   "$.enabled must be true or false",
		`{"name":{}}`:                         "$.name must be a text",
		`{"settings":[1]}`:                    "$.settings must be an object",
		strings.Repeat(`{"children":`, 99) + "{}" + strings.Repeat("}", 99): "nested less deeply",
	} {
		assert.ErrorContains(t, Decode([]byte(text), new(testRecord)), want)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"name":1,"rest":2,"lists":{"a":[null]},"keys":{"x":1},"children":[null,{"settings":{"a":1,"a":2}}]}`))
	f.Add([]byte(` null `))
	f.Fuzz(func(_ *testing.T, text []byte) {
		if record := new(testRecord); Decode(text, record) == nil {
			record.Rest.ListGaps("member", nil)
		}
	})
}

func TestARecordThatSomebodyElseControlsDiffers(t *testing.T) {
	t.Parallel()
	row := &Row{Body: map[string]any{"name": "refund"}}
	for _, member := range []string{"owner", "shared_by"} {
		differs, err := row.listDifferences(map[string]any{"name": "refund", member: "somebody"})
		require.NoError(t, err)
		assert.Equal(t, []difference{{member, "somebody", ""}}, differs)
	}
}
