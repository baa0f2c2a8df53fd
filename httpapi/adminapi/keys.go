package adminapi

import (
	"encoding/hex"
	"encoding/json"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/authz"
	"github.com/keyraft/keyraft/tokens"
)

// rotateTimeout limits a signing key rotation, which may have to generate an RSA key.
const rotateTimeout = 15 * time.Second

func (a *api) keyEndpoints() []endpoint {
	return []endpoint{
		{method: "GET", path: "/admin/v1/keys", tenanted: true, offersStale: true, query: []string{"limit", "cursor"}, serve: a.listKeys},
		{method: "POST", path: "/admin/v1/keys/rotate", tenanted: true, idempotent: true, timeout: rotateTimeout, serve: a.rotateKey},
		{method: "GET", path: "/admin/v1/signers", tenanted: true, offersStale: true, query: []string{"limit", "cursor"}, serve: a.listSigners},
	}
}

// keyLine is the list entry for a signing key. It contains only public data.
type keyLine struct {
	KID       string          `json:"kid"`
	Alg       string          `json:"alg"`
	State     string          `json:"state"` // next, active, retired, revoked
	Signer    string          `json:"signer"`
	DeviceID  string          `json:"device_id,omitempty"` // CKA_ID in hex, if the key is in a device
	CreatedAt int64           `json:"created_at"`
	ActiveAt  int64           `json:"active_at,omitempty"`  // when it starts signing
	RetiresAt int64           `json:"retires_at,omitempty"` // when it stops signing; the planned time for the active key
	GoneAt    int64           `json:"gone_at,omitempty"`    // when it leaves the JWKS
	JWK       json.RawMessage `json:"jwk,omitempty"`        // omitted if the key is not published
}

func (a *api) listKeys(r *request) error {
	set, err := a.Signing.JWKS(r.view, r.tenant)
	if err != nil {
		return err
	}
	var published struct{ Keys []json.RawMessage }
	if err := json.Unmarshal(set, &published); err != nil {
		return err
	}
	public := map[string]json.RawMessage{}
	for _, k := range published.Keys {
		var named struct{ KID string }
		if err := json.Unmarshal(k, &named); err != nil {
			return err
		}
		public[named.KID] = k
	}
	var lines []keyLine
	keys := r.view.SigningKeys(r.tenant)
	for _, k := range keys {
		l := keyLine{
			KID: k.GetId(), Alg: k.GetAlg(), State: k.GetStatus(), CreatedAt: toSeconds(k.GetCreatedAt()), ActiveAt: toSeconds(k.GetSignsFrom()),
			RetiresAt: toSeconds(k.GetRetiredAt()), GoneAt: toSeconds(k.GetGoneAt()), JWK: public[k.GetId()],
			Signer: tokens.SignerName(k), DeviceID: hex.EncodeToString(k.GetDeviceId()),
		}
		switch planned := toSeconds(a.keys.NextRotation(keys, k.GetAlg())); l.State {
		case "next":
			l.ActiveAt = planned
		case "active":
			l.RetiresAt = planned
		}
		lines = append(lines, l)
	}
	p, err := pageOf(a, r, "keys", lines, func(l *keyLine) string { return l.KID })
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

// signerLine is the list entry for a signer. It omits the signer's paths and errors, which are for operators.
type signerLine struct {
	Name      string   `json:"name"`
	Kind      string   `json:"kind"`
	Algs      []string `json:"algs"`
	Available bool     `json:"available"` // on the node that answers
}

func (a *api) listSigners(r *request) error {
	var lines []signerLine
	for _, s := range a.keys.ListSigners(r.tenant) {
		lines = append(lines, signerLine{Name: s.Name, Kind: s.Kind, Algs: append([]string{}, s.Algs...), Available: s.Err == nil})
	}
	p, err := pageOf(a, r, "signers", lines, func(l *signerLine) string { return l.Name })
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

// rotateKey rotates a tenant's signing key. Normally the next key starts signing once all JWKS caches have
// it. An emergency rotation is immediate and revokes all tokens of the old key.
func (a *api) rotateKey(r *request) error {
	var in struct {
		Alg       string `json:"alg"`
		Signer    string `json:"signer"`
		Emergency bool   `json:"emergency"`
	}
	if err := r.decodeOptional(&in); err != nil {
		return err
	}
	if err := authz.CheckEffectsIn(r.ctx, r.tenant, authz.SigningKeys); err != nil {
		return err // even if the rotation would change nothing
	}
	if in.Alg == "" {
		t, _ := r.view.Tenant(r.tenant)
		if in.Alg = t.GetSettings().GetSigningAlg(); in.Alg == "" {
			in.Alg = tokens.DefaultAlg
		}
	}
	done, err := a.keys.RotateKeyTo(r.ctx, r.tenant, in.Alg, in.Signer, in.Emergency)
	if err != nil {
		return err
	}
	if done.Active { // an idempotent retry must return the key that the first call created
		if err := a.refreshView(r); err != nil {
			return err
		}
		for _, k := range r.view.SigningKeys(r.tenant) {
			if k.GetAlg() == in.Alg && k.GetStatus() == "active" {
				done.KeyID, done.SignsFrom = k.GetId(), k.GetSignsFrom()
			}
		}
	}
	return r.writeJSON(fasthttp.StatusOK, struct {
		KID       string `json:"kid"`
		Alg       string `json:"alg"`
		Active    bool   `json:"active"`
		SignsFrom int64  `json:"signs_from"` // in the future if the key is only published so far
		Seq       uint64 `json:"seq,omitempty"`
	}{done.KeyID, in.Alg, done.Active, toSeconds(done.SignsFrom), done.Seq})
}
