package adminapi

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tokens"
)

// rotateTimeout limits a signing key rotation, which may have to generate several RSA keys.
const rotateTimeout = 25 * time.Second

func (a *api) keyEndpoints() []endpoint {
	return []endpoint{
		{
			method: "GET", path: "/admin/v1/keys", tenanted: true, offersStale: true, query: []string{"limit", "cursor"}, cost: httpapi.Cheap,
			serve: a.listKeys,
		},
		{
			method: "POST", path: "/admin/v1/keys/rotate", tenanted: true, idempotent: true,
			query: []string{"wait", "timeout"}, timeout: rotateTimeout + maxReceiptTimeout + 2*time.Second, serve: a.rotateKey,
		},
		{
			method: "GET", path: "/admin/v1/signers", tenanted: true, offersStale: true, query: []string{"limit", "cursor"}, cost: httpapi.Cheap,
			serve: a.listSigners,
		},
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
	KnownAt   int64           `json:"known_at,omitempty"`   // if it had to sign early: when all caches can have it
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
		if k.GetStatus() == "expired" { // it only names a signer
			continue
		}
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
			l.KnownAt = toSeconds(k.GetKnownAt())
		}
		lines = append(lines, l)
	}

	p, err := pageOf(a, r, "keys", lines, func(l *keyLine) string { return l.KID })
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

// settleKeys publishes the keys that the tenant needs after a change.
func (a *api) settleKeys(r *request, tenant string) {
	if a.SettleKeys != nil {
		a.SettleKeys(r.ctx, tenant)
	}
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
// it. An emergency rotation is immediate and revokes all other keys of the tenant.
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
		t := r.view.Tenant(r.tenant)
		in.Alg = t.WantedAlg()
	}
	timeout, err := r.receiptTimeout()
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(r.ctx, rotateTimeout) // leave the remaining time for the receipt
	defer cancel()
	if in.Emergency {
		return a.replaceKeys(ctx, r, tokens.Emergency{Tenant: r.tenant, Alg: in.Alg, Signer: in.Signer}, timeout)
	}

	if timeout != 0 {
		return invalidField("wait", "a planned rotation revokes nothing; leave wait out, or set emergency")
	}
	done, err := a.keys.RotateKeyTo(ctx, r.tenant, in.Alg, in.Signer, false)
	if err != nil {
		return err
	}

	key := &rotatedKey{KID: done.KeyID, Alg: in.Alg, SignsFrom: toSeconds(done.SignsFrom)}
	if done.Active {
		if key, err = a.readActiveKey(r, in.Alg); err != nil {
			return err
		}
	}
	return r.writeJSON(fasthttp.StatusOK, struct {
		*rotatedKey
		Seq uint64 `json:"seq,omitempty"`
	}{key, done.Seq})
}

// rotatedKey is the new key in the response to a rotation.
type rotatedKey struct {
	KID       string `json:"kid"`
	Alg       string `json:"alg"`
	Active    bool   `json:"active"`
	SignsFrom int64  `json:"signs_from"` // in the future if the key is only published so far
}

// readActiveKey reads the key from the state, because a retry must return the key that the first call created.
func (a *api) readActiveKey(r *request, alg string) (*rotatedKey, error) {
	if err := a.refreshView(r); err != nil {
		return nil, err
	}
	for _, k := range r.view.SigningKeys(r.tenant) {
		if k.GetAlg() == alg && k.GetStatus() == "active" {
			return &rotatedKey{KID: k.GetId(), Alg: alg, Active: true, SignsFrom: toSeconds(k.GetSignsFrom())}, nil
		}
	}
	return &rotatedKey{Alg: alg}, nil // an emergency rotation has revoked it already
}

// replaceKeys carries out an emergency rotation, and responds as to a revocation.
func (a *api) replaceKeys(ctx context.Context, r *request, e tokens.Emergency, timeout time.Duration) (err error) {
	start := time.Now()
	if saml := a.Federation.Keys(); len(saml.List(r.view, r.tenant)) > 0 {
		if e.SAMLKey, err = saml.GenerateReplacement(ctx, r.view, r.tenant); err != nil {
			return err
		}
	}
	var done revokeResponse
	if done.Revoked, err = a.keys.ReplaceKeys(ctx, e); err != nil {
		return err
	}
	if done.rotatedKey, err = a.readActiveKey(r, e.Alg); err != nil {
		return err
	}
	return a.writeReceipt(r, done, start, timeout)
}
