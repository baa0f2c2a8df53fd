package state

import "github.com/keyraft/keyraft/internal/limit/bounded"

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

// getOrDecode returns the decoded client for an encoded row, from the cache if possible, or else a *RowError.
func (c *clientCache) getOrDecode(row string) (*Client, error) {
	if d, ok := c.clients.Load(rowKey(row)); ok && d.row == row { // usually the same pointer, so no bytes are compared
		return &d.client, nil
	}
	d := &decodedClient{row: row}
	if err := decodeInto(&d.client, row); err != nil {
		return nil, err
	}
	c.clients.Store(rowKey(row), d)
	return &d.client, nil
}

// readDecoy takes as long as getOrDecode for a cached client.
func (c *clientCache) readDecoy() { c.clients.LoadOrStore("the key of no row", nil) }

// decodeClient is decodeInto for a batch, which it aborts.
func decodeClient(row string) *Client {
	c := &Client{}
	abortOn(decodeInto(c, row))
	return c
}

// unpackedExtra is about how many bytes the common fields of a client add to its row.
const unpackedExtra = 96

// decodeInto decodes a client row into c. Rows are validated when they are loaded, so it fails only for an unknown field.
func decodeInto(c *Client, row string) error {
	return decode(tableClients, unpackClient(make([]byte, 0, len(row)+unpackedExtra), row), c)
}
