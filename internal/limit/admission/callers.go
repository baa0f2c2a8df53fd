package admission

import (
	"hash/maphash"
	"sync/atomic"
)

// Credential is a keyed hash of the secret that a request presents. It is 0 if the request presents no secret.
type Credential uint64

// rememberedCallers is the size of the table of Callers. A caller that has lost its entry to another caller
// counts as unknown until its next request has been authenticated.
const rememberedCallers = 1 << 14

// Callers remembers whom recently accepted credentials belong to. A request can then be counted for its client
// before the node has authenticated the request. Naming a client is not enough: the whole secret must be equal.
//
// Callers decides only the order of requests, and never replaces authentication. It is safe for concurrent use
// and takes no lock.
type Callers struct {
	seed  maphash.Seed
	table [rememberedCallers]atomic.Pointer[caller]
}

type caller struct {
	credential   Credential
	tenant, name uint64
}

// NewCallers returns an empty table.
func NewCallers() *Callers { return &Callers{seed: maphash.MakeSeed()} }

// Hash returns the Credential of a request with the given Authorization header, client_id and client_secret.
func (c *Callers) Hash(authorization, id, secret []byte) Credential {
	if len(authorization) == 0 && len(secret) == 0 {
		return 0
	}
	sum := maphash.Bytes(c.seed, authorization)
	if len(secret) > 0 {
		sum = maphash.Comparable(c.seed, [3]uint64{sum, maphash.Bytes(c.seed, id), maphash.Bytes(c.seed, secret)})
	}
	return Credential(sum)
}

func (c *Callers) entryOf(credential Credential) *atomic.Pointer[caller] {
	return &c.table[credential%rememberedCallers]
}

func (c *Callers) find(credential Credential) *caller {
	if known := c.entryOf(credential).Load(); known != nil && known.credential == credential {
		return known
	}
	return nil
}

// Remember records that the credential has authenticated the named caller of a tenant.
func (c *Callers) Remember(credential Credential, tenant, name string) {
	if credential != 0 && c.find(credential) == nil {
		c.entryOf(credential).Store(&caller{credential, maphash.String(c.seed, tenant), maphash.String(c.seed, name)})
	}
}

// Forget removes a credential that the node has rejected.
func (c *Callers) Forget(credential Credential) {
	if known := c.find(credential); known != nil {
		c.entryOf(credential).CompareAndSwap(known, nil)
	}
}

// unknownCallers is the group of all requests without a remembered credential.
const unknownCallers = 0

// ShareOf returns the Share of a request from the given address. A remembered credential counts for its tenant
// and caller. All other requests together get the share of one tenant. They divide that share by the tenant
// that they name, then by address, then by credential.
func (c *Callers) ShareOf(credential Credential, namedTenant, address string) Share {
	from := maphash.String(c.seed, address)
	if known := c.find(credential); known != nil {
		return Share{known.tenant, known.name, from}
	}
	return Share{unknownCallers, maphash.String(c.seed, namedTenant), from, uint64(credential)}
}
