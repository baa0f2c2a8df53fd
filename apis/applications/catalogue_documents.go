package applications

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/tokens/gatewayform"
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
	server      apiimport.TokenServer
}

// NewDocuments returns an empty cache.
func NewDocuments() *Documents {
	const overhead = 256 // bytes
	weigh := func(_ documentKey, packed []byte) int { return overhead + cap(packed) }
	return &Documents{packed: bounded.Map[documentKey, []byte]{Max: maxCachedDocuments, Weigh: weigh}}
}

// Find returns an API's OpenAPI document as apiimport.PrepareDownload makes it, or nil if the API has none. The caller must not
// change the bytes, since all callers share them.
func (d *Documents) Find(v *state.View, api *state.API, server apiimport.TokenServer) ([]byte, error) {
	key := documentKey{api.GetTenant(), api.GetName(), api.GetGeneration(), api.GetUpdatedAt(), server}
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
	served := apiimport.Served{Address: api.GetAddress(), Context: api.ExpandedContext(), TokenServer: server}
	for _, o := range gatewayform.API(api).Operations {
		served.Operations = append(served.Operations, match.Operation(o))
	}
	packed, err := apiimport.PrepareDownload(stored.GetDocument(), served)
	if err != nil {
		return nil, err
	}

	d.packed.Store(key, packed)
	return packed, nil
}

// FindTokenServer returns where a reader gets her tokens for an API. That is the built-in key manager if the API accepts it, or else the
// first that she may use. dev is nil for a reader without an account, who learns of no other key manager.
func (s *Service) FindTokenServer(v *state.View, dev *Developer, api *state.API) apiimport.TokenServer {
	var managers []*state.KeyManager
	if own, ok := s.cfg.Registry.Get(v, api.GetTenant(), match.Resident); ok {
		managers = append(managers, own)
	}
	if dev != nil {
		managers = append(managers, s.OfferedManagers(v, dev)...)
	}

	i := slices.IndexFunc(managers, func(m *state.KeyManager) bool { return acceptsManager(api, m) })
	if i < 0 {
		return apiimport.TokenServer{}
	}

	endpoints := managers[i].GetEndpoints()
	return apiimport.TokenServer{
		TokenURL: cmp.Or(endpoints.GetDisplayToken(), endpoints.GetToken()), AuthorizationURL: endpoints.GetAuthorize(),
		DiscoveryURL: strings.TrimSuffix(managers[i].GetIssuer(), "/") + "/.well-known/openid-configuration",
	}
}
