package state

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/internal/limit/bounded"
)

// maxDecodedClients is the maximum number of decoded client records in the cache. Each takes about 2 KiB.
const maxDecodedClients = 32768

// clientCache caches decoded client records. It is never stale, because a hit requires the encoded bytes to
// match exactly. It is safe for concurrent use.
type clientCache struct {
	clients  bounded.Map[string, *decodedClient]  // by the row's key
	patterns bounded.Map[string, *tenantPatterns] // by tenant
}

func newClientCache() *clientCache {
	return &clientCache{clients: bounded.Map[string, *decodedClient]{Max: maxDecodedClients}}
}

type decodedClient struct {
	row    string
	client Client
}

// getOrDecode returns the decoded client for an encoded row, from the cache if possible.
func (c *clientCache) getOrDecode(row string) *Client {
	if d, ok := c.clients.Load(rowKey(row)); ok && d.row == row { // usually the same pointer, so no bytes are compared
		return &d.client
	}
	d := &decodedClient{row: row}
	decodeInto(&d.client, row)
	c.clients.Store(rowKey(row), d)
	return &d.client
}

// readDecoy takes as long as getOrDecode for a cached client.
func (c *clientCache) readDecoy() { c.clients.LoadOrStore("the key of no row", nil) }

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
