package state

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
)

func TestClientsAreListedInPages(t *testing.T) {
	t.Parallel()
	v := mustCommit(t, load(t, open(t)), func(b *Batch) {
		for _, id := range []string{"b", "a", "aa", "c", "ba"} {
			b.PutClient(&Client{Tenant: "t", Id: id, Name: strings.Repeat(id, 100), AuthMethod: "none"})
			b.PutClient(&Client{Tenant: "t2", Id: id})
			b.PutClient(&Client{Tenant: "", Id: id})
		}
	})
	var got []string
	for after := ""; ; {
		page := v.ListClients("t", after, 2)
		if len(page) == 0 {
			break
		}
		names := v.ClientNames("t", after, 2)
		for i, c := range page {
			assert.Equal(t, "t", c.GetTenant())
			assert.Equal(t, ClientName{c.GetId(), c.GetName()}, names[i], "%v", c)
			got, after = append(got, c.GetId()), c.GetId()
		}
	}
	assert.Empty(t, cmp.Diff([]string{"a", "b", "c", "aa", "ba"}, got, cmpopts.EquateEmpty()))
	assert.Empty(t, v.ListClients("t", "bb", 9), "after a name between")
	assert.Empty(t, v.ListClients("none", "", 9), "of another tenant")
}
