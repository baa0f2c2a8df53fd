package state

import (
	"fmt"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/internal/limit/bounded"
)

// clientSlots is the maximum number of decoded client records in the cache. Each takes about 1 KiB.
const clientSlots = 32768

// clientCache is a fixed-size cache of decoded client records. It is never stale, because a hit requires the
// encoded bytes to match exactly. It is safe for concurrent use.
type clientCache struct {
	slots    [clientSlots]atomic.Pointer[decodedClient]
	patterns bounded.Map[string, *tenantPatterns] // by tenant
}

type decodedClient struct {
	row    string
	client Client
}

// getOrDecode returns the decoded client for an encoded row, from the cache if possible.
func (c *clientCache) getOrDecode(row string) *Client {
	slot := &c.slots[slotOf(rowKey(row))]
	if d := slot.Load(); d != nil && d.row == row { // usually the same pointer, so no bytes are compared
		return &d.client
	}
	d := &decodedClient{row: row}
	decodeInto(&d.client, row)
	slot.Store(d)
	return &d.client
}

// slotOf maps a key to a cache slot with FNV-1a.
func slotOf(key string) uint32 {
	h := uint32(2166136261)
	for i := range len(key) {
		h = (h ^ uint32(key[i])) * 16777619
	}
	return h % clientSlots
}

func decodeClient(row string) *Client {
	c := &Client{}
	decodeInto(c, row)
	return c
}

// ClientName holds a client's ID and display name.
type ClientName struct{ ID, Name string }

// unpackedExtra is about how many bytes the common fields of a client add to its row.
const unpackedExtra = 96

// decodeInto decodes a client row into c. It panics on error, because rows are validated when they are
// loaded.
func decodeInto(c *Client, row string) {
	if err := proto.Unmarshal(unpackClient(make([]byte, 0, len(row)+unpackedExtra), row), c); err != nil {
		panic(fmt.Sprintf("the row of a client can't be decoded, though it could before: %v", err))
	}
}
