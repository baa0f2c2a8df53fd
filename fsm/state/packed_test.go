package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/keyraft/keyraft/storage"
)

// TestCommonFieldsTakeOneByte also checks the field numbers that packing knows against the schema.
func TestCommonFieldsTakeOneByte(t *testing.T) {
	t.Parallel()
	c := &Client{
		Tenant: "default", Id: "app", AuthMethod: "private_key_jwt", Scopes: []string{"openid"},
		GrantTypes: []string{"authorization_code", "refresh_token"}, ResponseTypes: []string{"code"},
	}
	row := makeRow(storage.Key(tableClients, "default", "app"), encode(c))
	require.Len(t, rowValue(row), 7, "%q", row)
	assert.Empty(t, cmp.Diff(c, decodeClient(row), protocmp.Transform()))
	n := len(clientPacking().common)
	assert.LessOrEqual(t, n, 1<<5, "%d codes do not fit into five bits", n)
}

func TestTheNameOfAPackedClient(t *testing.T) {
	t.Parallel()
	for _, want := range []ClientName{{"app", ""}, {"app", "Ein Käufer"}, {strings.Repeat("i", 200), strings.Repeat("n", 300)}} {
		c := sampleClient()
		c.Id = want.ID
		c.Name = want.Name
		assert.Equal(t, want, clientName(makeRow(storage.Key(tableClients, c.GetTenant(), c.GetId()), encode(c))))
	}
}

// FuzzPackClient checks that exactly the records that can be decoded are packed, and that no byte is lost.
func FuzzPackClient(f *testing.F) {
	f.Add("default", "app", encode(sampleClient()))
	f.Add("other", strings.Repeat("i", 200), encode(&Client{Tenant: "default", Id: strings.Repeat("i", 200)}))
	f.Add("", "", []byte{0x0a, 0x00, 0x12, 0x00})
	f.Add("a", "b", []byte{0x0a, 0x81, 0x00, 'a', 0x9b, 0x06, 0x08, 0x07, 0x9c, 0x06, 0x7d, 7, 7, 7, 7}) // a long length, a group, a fixed32
	f.Add("a", "b", []byte{codeTenant})
	f.Add("\xff", "b", []byte{0x0a, 0x01, 0xff})
	f.Fuzz(func(t *testing.T, tenant, id string, record []byte) {
		if len(tenant)+len(id) > 1000 {
			t.Skip("this fuzz test covers only IDs of up to 1,000 bytes")
		}
		key := storage.Key(tableClients, tenant, id)
		row, err := appendRow(nil, key, record)
		decodes := proto.Unmarshal(record, &Client{})
		require.Equal(t, decodes == nil, err == nil, "packing says %v, the decoder %v", err, decodes)
		if err == nil {
			assert.Equal(t, string(record), string(unpackClient(nil, string(row))))
			assert.Equal(t, id, clientName(string(row)).ID)
		}
	})
}

// TestABuiltTreeCanChange builds trees of up to three levels, and then inserts and removes rows.
func TestABuiltTreeCanChange(t *testing.T) {
	t.Parallel()
	for _, count := range []int{0, 1, fanout, fanout + 1, fanout * fanout, fanout*fanout + 1} {
		var builder rowsBuilder
		var built model
		for i := range count {
			key := fmt.Appendf(nil, "%05d", 2*i)
			require.NoError(t, builder.add(key, key))
			built = append(built, makeRow(key, key))
		}
		first := builder.finish()
		tree, m, change := first, built, &owner{}
		for i := 2*count - 2; i >= 0; i -= 50 {
			added, removed := fmt.Sprintf("%05d", i+1), fmt.Sprintf("%05d", i)
			tree = tree.remove(change, []byte(removed)).put(change, []byte(added), makeRow([]byte(added), nil))
			m = m.remove(removed).put(added, "")
		}
		checkTree(t, fmt.Sprint(count, " rows, changed"), tree, m)
		checkTree(t, fmt.Sprint(count, " rows, as built"), first, built)
	}
}

func BenchmarkLoadClient(b *testing.B) {
	c := &Client{
		Tenant: "default", Id: "client-0000001", Name: "Client 1", AuthMethod: "client_secret_basic", Scopes: []string{"read", "write"},
		Secrets:    []*SecretHash{{Id: "s1", Hash: make([]byte, 32), KeyVersion: 1, CreatedAt: 1 << 40}},
		GrantTypes: []string{"client_credentials"}, CreatedAt: 1 << 40, UpdatedAt: 1 << 40, Generation: 1000,
	}
	key, record := storage.Key(tableClients, c.GetTenant(), c.GetId()), encode(c)
	var builder rowsBuilder
	for b.Loop() {
		if err := builder.add(key, record); err != nil {
			b.Fatal(err)
		}
		builder.leaves = builder.leaves[:0]
	}
}
