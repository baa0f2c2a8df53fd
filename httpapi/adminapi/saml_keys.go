package adminapi

import (
	"encoding/pem"
	"errors"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity/federation"
)

// samlKey is the public description of a tenant's SAML signing key.
type samlKey struct {
	State       string `json:"state"` // next, active, retired
	Certificate string `json:"certificate"`
	CreatedAt   int64  `json:"created_at"`
	SignsFrom   int64  `json:"signs_from"`
}

func (a *api) samlKeyEndpoints() []endpoint {
	return []endpoint{
		{
			method: "GET", path: "/admin/v1/saml-keys", tenanted: true, offersStale: true, query: []string{"limit", "cursor"},
			cost: httpapi.Cheap, serve: a.listSAMLKeys,
		},
		{method: "POST", path: "/admin/v1/saml-keys/rotate", tenanted: true, timeout: rotateTimeout, serve: a.rotateSAMLKey},
	}
}

func (a *api) samlKeysOf(v *state.View, tenant string) []samlKey {
	var lines []samlKey
	for _, k := range a.Federation.Keys().List(v, tenant) {
		certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: k.Certificate})
		lines = append(lines, samlKey{k.State, string(certificate), toSeconds(k.CreatedAt), toSeconds(k.SignsFrom)})
	}
	return lines
}

func (a *api) listSAMLKeys(r *request) error {
	p, err := pageOf(a, r, "SAML keys", a.samlKeysOf(r.view, r.tenant), func(l *samlKey) string {
		return strconv.FormatInt(l.CreatedAt, 10) + l.Certificate[:min(len(l.Certificate), 200)]
	})
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

// rotateSAMLKey creates the tenant's next SAML signing key and returns its certificate.
func (a *api) rotateSAMLKey(r *request) error {
	var in struct {
		Emergency bool `json:"emergency"`
	}
	if err := r.decodeOptional(&in); err != nil {
		return err
	}
	err := a.Federation.Keys().RotateKey(r.ctx, r.view, r.tenant, in.Emergency)
	if errors.Is(err, federation.ErrRotationPending) {
		return conflictError("exists", "emergency", "%s", err)
	}
	if err != nil {
		return err
	}
	v, err := a.View(r.ctx, state.Stale) // includes the rotation
	if err != nil {
		return err
	}
	all := a.samlKeysOf(v, r.tenant)
	if len(all) == 0 {
		return conflictError("gone", "", "the key was rotated by another call at the same time; look at the keys, then try again")
	}
	return r.writeJSON(fasthttp.StatusOK, &all[len(all)-1])
}
