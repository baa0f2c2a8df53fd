package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/storage"
)

func TestSearchComparesInLowerCase(t *testing.T) {
	t.Parallel()
	letters := rapid.SampledFrom([]string{"a", "A", "k", "K", "\u212a", "ä", "Ä", " ", "@", "`", "\xff", strings.Repeat("z", 300)})
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOfN(letters, 0, 3).Draw(t, "text"), "")
		search := NewSearch(text)
		for range 50 {
			name := strings.Join(rapid.SliceOfN(letters, 0, 12).Draw(t, "name"), "")
			assert.Equal(t, strings.Contains(strings.ToLower(name), strings.ToLower(strings.TrimSpace(text))), search.MatchesAny(name))
		}
	})
}

func FuzzCutField(f *testing.F) {
	f.Add("Ann", encode(sampleClient()))
	f.Add(strings.Repeat("n", 300), []byte{0x40, 0x80, 0x01})
	f.Add("", []byte{0x42, 0x7f})
	f.Fuzz(func(t *testing.T, name string, damaged []byte) {
		name = strings.ToValidUTF8(name, "")
		field := fieldNumber(&User{}, "name")
		got, _ := cutField(encode(&User{Id: name + "x", Disabled: true, Name: name, Password: "p"}), field)
		assert.Equal(t, name, string(got))
		assert.NotPanics(t, func() { cutField(damaged, field) })
	})
}

func TestASearchOfClientsContinuesWhereItEnded(t *testing.T) {
	t.Parallel()
	v, change := &View{}, &owner{}
	for tenant, count := range map[string]int{"a": 100, "b": maxSkippedRows + 100, "c": 100} {
		for i := range count {
			c := &Client{Tenant: tenant, Id: fmt.Sprintf("%06d.", i)}
			key := storage.Key(tableClients, tenant, c.GetId())
			v.largeTables = v.largeTables.put(change, key, makeRow(key, encode(c)))
		}
	}
	q := Query{Limit: 10, Search: NewSearch("00002.")}
	var found []*Client
	found, q.After = v.FindClients("b", q)
	assert.Len(t, found, 1)
	assert.Equal(t, "100000.", q.After)
	found, q.After = v.FindClients("b", q)
	assert.Len(t, found, 1)
	assert.Empty(t, q.After)
	assert.Len(t, v.ListClients("c", "000009.", 1000), 90)
}
