package applications

import (
	"sync"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/sdk/match"
)

const maxCachedDocuments = 32 << 20 // bytes

// Documents holds the OpenAPI documents as developers get them, so that all readers of one share its memory. It is safe for
// concurrent use.
type Documents struct {
	preparing sync.Mutex // a document is unpacked meanwhile, and may have many megabytes
	packed    bounded.Map[documentKey, []byte]
}

// documentKey names one state of an API. Each import gives the API a new generation.
type documentKey struct {
	tenant, api string
	generation  uint64
	updatedAt   int64
}

// NewDocuments returns an empty cache.
func NewDocuments() *Documents {
	const overhead = 256 // bytes
	weigh := func(_ documentKey, packed []byte) int { return overhead + cap(packed) }
	return &Documents{packed: bounded.Map[documentKey, []byte]{Max: maxCachedDocuments, Weigh: weigh}}
}

// Find returns an API's OpenAPI document as apiimport.PrepareDownload makes it, or nil if the API has none. The caller must not
// change the bytes, since all callers share them.
func (d *Documents) Find(v *state.View, api *state.API) ([]byte, error) {
	key := documentKey{api.GetTenant(), api.GetName(), api.GetGeneration(), api.GetUpdatedAt()}
	if packed, ok := d.packed.Load(key); ok {
		return packed, nil
	}

	d.preparing.Lock()
	defer d.preparing.Unlock()
	if packed, ok := d.packed.Load(key); ok {
		return packed, nil
	}

	stored, err := v.APIDocumentation(key.tenant, key.api)
	if err != nil || len(stored.GetDocument()) == 0 {
		return nil, err
	}
	served := apiimport.Served{Address: api.GetAddress(), Context: api.ExpandedContext()}
	for _, o := range keymanagers.PublishedAPI(api).Operations {
		served.Operations = append(served.Operations, match.Operation(o))
	}
	packed, err := apiimport.PrepareDownload(stored.GetDocument(), served)
	if err != nil {
		return nil, err
	}

	d.packed.Store(key, packed)
	return packed, nil
}
