package wire

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"slices"

	"github.com/keyraft/keyraft/internal/match"
)

// API is the API definition that nodes send to gateways.
type API struct {
	Tenant  string `json:"tenant"`
	Name    string `json:"name"`
	Version string `json:"version,omitempty"`
	Context string `json:"context,omitempty"`
	Address string `json:"address,omitempty"`
	Enabled bool   `json:"enabled"`
	// CreatedAt tells it from other APIs of its name, in Unix milliseconds.
	CreatedAt int64 `json:"created_at,omitempty"`
	// Requires names the features without which the API must not be served; see UsedFeatures.
	Requires []string `json:"requires,omitempty"`

	KeyManagers   KeyManagers            `json:"key_managers"`
	KeyManagerIDs []uint64               `json:"key_manager_ids,omitempty"` // in the same order as KeyManagers
	Audience      []string               `json:"audience,omitempty"`
	Keys          match.APIKeyRule       `json:"api_keys,omitzero"`
	Subscription  match.SubscriptionRule `json:"subscription,omitzero"`
	OpenTo        *match.OpenTo          `json:"open_to,omitempty"`
	AssignedOnly  []string               `json:"assigned_only,omitempty"`
	Plans         match.Plans            `json:"plans,omitzero"`

	Succeeds    string            `json:"succeeds,omitempty"` // unless it is hidden from some developers
	Deprecation match.Deprecation `json:"deprecation,omitzero"`

	HiddenSucceeds string `json:"hidden_succeeds,omitempty"` // instead of Succeeds if it is hidden

	Token   match.TokenSource `json:"token,omitzero"`
	Backend match.Backend     `json:"backend,omitzero"`
	CORS    match.CORS        `json:"cors,omitzero"`

	ChecksPreflights bool `json:"checks_preflights,omitempty"`

	Operations []Operation `json:"operations,omitempty"`
	MCP        *MCP        `json:"mcp,omitempty"` // nil unless the API is an MCP server
}

// MCP holds the rules of an API that is an MCP server.
type MCP struct {
	Scopes []string  `json:"scopes,omitempty"` // every request needs all of these
	Rules  []MCPRule `json:"rules,omitempty"`
}

// MCPRule lists the further scopes of an MCP operation. A token needs all of them.
type MCPRule struct {
	Method string   `json:"mcp_method"`
	Name   string   `json:"mcp_name,omitempty"`
	Scopes []string `json:"scopes"`
}

// Operation lists the scopes for one method and path of an API. A token needs any one of them.
type Operation struct {
	Method string   `json:"method"`
	Path   string   `json:"path"`
	Scopes []string `json:"scopes"`
	Public bool     `json:"public,omitempty"` // a request needs no token

	ScopeSets [][]string `json:"scope_sets,omitempty"` // instead of Scopes: a token needs all scopes of any one set
	Closed    bool       `json:"closed,omitempty"`     // every request is refused
	UsersOnly bool       `json:"users_only,omitempty"` // the token must stand for a user

	RatePerAddress match.Rate `json:"rate_per_address,omitzero"` // of a public operation
	NoWebSocket    bool       `json:"no_websocket,omitempty"`    // likewise
	WithoutSlash   bool       `json:"without_slash,omitempty"`   // of the path /: only the context alone
	BeyondBudget   bool       `json:"beyond_budget,omitempty"`   // a caller with a plan for models may send any body
}

// KeyManagers lists the key managers that an API accepts. Nil means all, and is encoded as "all" in JSON.
type KeyManagers []string

const allKeyManagers = "all"

// MarshalJSON encodes a nil list as the string "all", and any other list as an array of names.
func (k KeyManagers) MarshalJSON() ([]byte, error) {
	if k == nil {
		return json.Marshal(allKeyManagers)
	}
	return json.Marshal([]string(k))
}

// UnmarshalJSON decodes an array of key manager names. Both "all" and ["all"] give a nil list.
func (k *KeyManagers) UnmarshalJSON(data []byte) error {
	var word string
	if json.Unmarshal(data, &word) == nil {
		if word != allKeyManagers && !bytes.Equal(data, []byte("null")) {
			return invalidError(`key_managers is "all" or a list of names`)
		}
		*k = nil
		return nil
	}
	names := []string{}
	if json.Unmarshal(data, &names) != nil {
		return invalidError(`key_managers is "all" or a list of names`)
	}
	if len(names) == 1 && names[0] == allKeyManagers {
		names = nil
	}
	*k = names
	return nil
}

// maxUnpacked limits the bytes of an API's operations as JSON.
const maxUnpacked = 8 << 20

// packedAPI is an API whose operations would not fit an event as plain JSON.
type packedAPI struct {
	API
	Packed []byte `json:"operations_gzip"`
}

// EncodeAPI encodes an API for Event.Data, and compresses its operations if it would exceed MaxData. If it is still too
// large, fits is false and data describes a disabled API.
func EncodeAPI(a API) (data []byte, fits bool) {
	if data, fits = EncodeData(a); fits {
		return data, true
	}
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	_ = json.NewEncoder(packer).Encode(a.Operations) // strings into memory cannot fail
	_ = packer.Close()
	a.Operations = nil
	a.Requires = append(slices.Clip(a.Requires), FeaturePackedOperations)
	if data, fits = EncodeData(packedAPI{a, packed.Bytes()}); !fits {
		data, _ = EncodeData(API{Tenant: a.Tenant, Name: a.Name})
	}
	return data, fits
}

// ParseAPI reverses EncodeAPI. After an error, the result is a disabled API.
func ParseAPI(data []byte) (API, error) {
	var a packedAPI
	if err := json.Unmarshal(data, &a); err != nil {
		return API{}, err
	}

	if !slices.Contains(a.Requires, FeaturePackedOperations) {
		return a.API, nil
	}
	unpacker, err := gzip.NewReader(bytes.NewReader(a.Packed))
	if err != nil {
		return API{}, err
	}
	a.Operations = nil
	text, err := io.ReadAll(io.LimitReader(unpacker, maxUnpacked))
	if err != nil || json.Unmarshal(text, &a.Operations) != nil {
		return API{}, invalidError("operations_gzip is damaged or too large")
	}
	a.Requires = slices.DeleteFunc(a.Requires, func(feature string) bool { return feature == FeaturePackedOperations })
	return a.API, nil
}
