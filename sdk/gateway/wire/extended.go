package wire

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"slices"

	"github.com/keyraft/keyraft/sdk/match"
)

// maxUnpacked limits the bytes of an API's resources as JSON.
const maxUnpacked = 8 << 20

// Extended marks an API that has scope sets, closed resources, partial segments or compressed resources. Such an API
// is sent as disabled, so a gateway that would misread these refuses all requests for it.
type Extended struct {
	Enabled   bool   `json:"enabled"`                  // replaces the other fields of this name
	Resources []byte `json:"resources_gzip,omitempty"` // API.Resources, if they would not fit an event
}

// MarkExtended completes a definition by setting Extended, if one of its resources needs that.
func (a *API) MarkExtended() {
	if slices.ContainsFunc(a.Resources, func(r Resource) bool { return r.Closed || len(r.ScopeSets) > 0 || match.HasPartialSegment(r.Path) }) {
		a.extend(nil)
	}
}

// extend copies the parts that it changes, since a may be a shallow copy.
func (a *API) extend(packed []byte) {
	a.Extended = &Extended{Enabled: a.isEnabled(), Resources: packed}
	a.Enabled = false
	if a.MCP != nil {
		a.MCP = new(*a.MCP)
		a.MCP.Enabled = false
	}
	if a.Subscription != nil {
		a.Subscription = &Subscription{SubscriptionRule: a.Subscription.SubscriptionRule}
	}
}

// isEnabled reads the flag in the newest part of the definition.
func (a *API) isEnabled() bool {
	switch {
	case a.Extended != nil:
		return a.Extended.Enabled
	case a.Subscription != nil:
		return a.Subscription.Enabled
	case a.MCP != nil:
		return a.MCP.Enabled
	}
	return a.Enabled
}

// EncodeAPI encodes an API for Event.Data, and compresses its resources if it would exceed MaxData. If it is still too
// large, fits is false and data describes a disabled API.
func EncodeAPI(a API) (data []byte, fits bool) {
	if data, fits = EncodeData(a); fits {
		return data, true
	}
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	_ = json.NewEncoder(packer).Encode(a.Resources) // strings into memory cannot fail
	_ = packer.Close()
	a.extend(packed.Bytes())
	a.Resources = nil
	if data, fits = EncodeData(a); !fits {
		data, _ = EncodeData(API{Tenant: a.Tenant, Name: a.Name})
	}
	return data, fits
}

// ParseAPI reverses EncodeAPI. After an error, the result is a disabled API.
func ParseAPI(data []byte) (a API, err error) {
	if err := json.Unmarshal(data, &a); err != nil {
		return API{}, err
	}
	if a.Extended == nil || a.Extended.Resources == nil {
		return a, nil
	}
	unpacker, err := gzip.NewReader(bytes.NewReader(a.Extended.Resources))
	if err != nil {
		return API{}, err
	}
	a.Resources, a.Extended.Resources = nil, nil
	text, err := io.ReadAll(io.LimitReader(unpacker, maxUnpacked))
	if err != nil || json.Unmarshal(text, &a.Resources) != nil {
		return API{}, invalidError("resources_gzip is damaged or too large")
	}
	return a, nil
}
