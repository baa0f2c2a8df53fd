package adminapi

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/tokens"
)

const gatewaysPath = "/admin/v1/gateways"

func (a *api) gatewayEndpoints() []endpoint {
	return []endpoint{
		{method: "POST", path: gatewaysPath, idempotent: true, joinsDryRun: true, serve: a.createGateway},
		{
			method: "GET", path: gatewaysPath, offersStale: true, query: []string{"limit", "cursor", "search"}, cost: httpapi.Lengthy,
			joinsDryRun: true, serve: a.listGateways,
		},
		{method: "GET", path: gatewaysPath + "/{id}", cost: httpapi.Lengthy, joinsDryRun: true, serve: a.getGateway},
		{method: "PATCH", path: gatewaysPath + "/{id}", idempotent: true, joinsDryRun: true, serve: a.replaceCredential},
		{method: "DELETE", path: gatewaysPath + "/{id}", idempotent: true, joinsDryRun: true, serve: a.deleteGateway},
		{method: "DELETE", path: gatewaysPath + "/{id}/instances/{instance}", idempotent: true, serve: a.writeOffInstance},
	}
}

const (
	maxGatewayName    = 64
	maxGatewayTenants = 1000
)

// chosenCredential matches a credential that the caller brings. It must fit a bearer token (RFC 6750 §2.1).
var chosenCredential = lazyregexp.New(`^[A-Za-z0-9._~+/-]{32,200}={0,2}$`)

// gatewayMembers is what a caller says about a gateway.
type gatewayMembers struct {
	Name            string   `json:"name"`
	Tenants         []string `json:"tenants,omitempty"`
	Certificate     string   `json:"certificate_name,omitempty"`
	RevocationsOnly bool     `json:"revocations_only,omitempty"`
	Credential      string   `json:"credential,omitempty"`
}

type gatewayResponse struct {
	ID string `json:"id"`
	gatewayMembers
	GossipKey string `json:"gossip_key,omitempty"`
	CreatedAt int64  `json:"created_at"`
}

func describeGateway(g *state.Gateway) gatewayResponse {
	return gatewayResponse{ID: g.GetId(), CreatedAt: toSeconds(g.GetCreatedAt()), gatewayMembers: gatewayMembers{
		Name: g.GetName(), Tenants: g.GetTenants(), Certificate: g.GetCertificateName(), RevocationsOnly: g.GetRevocationsOnly(),
	}}
}

// createGateway registers a gateway. It returns the credential once and stores only its keyed hash. A gateway
// that authenticates by certificate gets no credential.
func (a *api) createGateway(r *request) error {
	var in gatewayMembers
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	if err := r.checkGateway(in.Name, in.Tenants); err != nil {
		return err
	}
	if in.Certificate != "" && !access.ValidCertificateName(in.Certificate) {
		return invalidField("certificate_name", "must be a host name, or a URI such as spiffe://example.org/edge, as it appears in the certificate (subjectAltName)")
	}

	suffix, err := a.deriveSecret(r.ctx, r.view, "gateway id")
	if err != nil {
		return err
	}
	short := access.HashParts(suffix.Reveal())
	id := in.Name + "-" + hex.EncodeToString(short[:4])
	for _, g := range r.view.Gateways() {
		if g.GetName() == in.Name && g.GetId() != id {
			return conflictError("exists", "name", "a gateway of this name is registered as %s; choose another name, or delete that gateway", g.GetId())
		}
	}

	shown, hash, err := a.makeCredential(r, id, &in)
	if err != nil {
		return err
	}
	gossip, err := a.Cluster.GatewayGossipKey()
	if err != nil {
		return err
	}

	err = a.Propose.Commit(r.ctx, &command.PutGateway{Gateway: &state.Gateway{
		Id: id, Name: in.Name, Tenants: in.Tenants, Credential: hash[:], CreatedAt: a.Now().UnixMilli(), CertificateName: in.Certificate,
		RevocationsOnly: in.RevocationsOnly,
	}})
	if err != nil {
		return err
	}

	if err := a.refreshView(r); err != nil { // return only a credential that is actually stored
		return err
	}
	row := r.view.Gateway(id)
	if row == nil || !bytes.Equal(row.GetCredential(), hash[:]) {
		return conflictError("gone", "Idempotency-Key", "the gateway created with this key no longer exists; register it again with a new key")
	}
	if err := a.ensureUniqueName(r, row); err != nil {
		return err
	}

	created := describeGateway(row)
	created.Credential = shown
	if !in.RevocationsOnly {
		created.GossipKey = base64.StdEncoding.EncodeToString(gossip)
	}
	return r.writeCreated(r.tenantURLPath(gatewaysPath+"/"+id), created)
}

// makeCredential returns the hash by which the gateway id is recognized, and the credential if the server chose it.
func (a *api) makeCredential(r *request, id string, in *gatewayMembers) (shown string, hash [32]byte, err error) {
	switch {
	case in.Certificate != "" && in.Credential != "":
		return "", hash, invalidField("credential", "a gateway with a certificate_name has no credential; leave it out")
	case in.Certificate != "":
		hash = access.CertificateNameHash(in.Certificate)
		if g := r.view.GatewayByCredential(hash); g != nil && g.GetId() != id {
			err = conflictError("exists", "certificate_name", "this certificate name already belongs to the gateway %s", g.GetId())
		}
		return "", hash, err
	case in.Credential == "":
		credential, err := a.deriveSecret(r.ctx, r.view, "gateway credential")
		return credential.Reveal(), credential.hash, err
	case !chosenCredential.MatchString(in.Credential):
		return "", hash, invalidField("credential", "32 to 200 random characters are needed, as from 'openssl rand -hex 32'")
	}

	var refusal error
	current := false // it may be retired under an older version of the key
	err = a.Shared.ForEachVersion(r.view, tokens.KeyHash, func(_ uint32, key *seal.Key) bool {
		hash := seal.Hash(key, []byte(in.Credential))
		g := r.view.GatewayByCredential(hash)
		current = g.GetId() == id
		if refusal == nil {
			refusal = checkUnused(r.view, hash)
		}
		return !current
	})
	if err != nil {
		return "", hash, err
	}
	if refusal != nil && !current {
		return "", hash, refusal
	}

	key, err := a.Shared.NewestKey(r.view, tokens.KeyHash)
	if err != nil {
		return "", hash, err
	}
	return "", seal.Hash(key, []byte(in.Credential)), nil
}

// checkUnused refuses the hash of a credential that is in use or has been replaced.
func checkUnused(v *state.View, hash [32]byte) error {
	if v.GatewayByCredential(hash) != nil || v.AdminOrBackupToken(hash) != nil {
		return conflictError("conflict", "credential", "this credential is in use already; choose another")
	}

	isRetired, err := v.IsRetiredCredential(hash)
	if isRetired {
		return invalidField("credential", "this credential has been replaced, and never becomes valid again; send the current one or a new one")
	}
	return err
}

// pathGateway returns the gateway whose ID or name is in the path.
func (r *request) pathGateway() (*state.Gateway, error) {
	id := httpapi.PathParam(r.RequestCtx, "id")
	if g := r.view.Gateway(id); g != nil {
		return g, nil
	}
	for _, g := range r.view.Gateways() {
		if g.GetName() == id {
			return g, nil
		}
	}
	return nil, notFound("there is no such gateway")
}

func (a *api) getGateway(r *request) error {
	g, err := r.pathGateway()
	if err != nil {
		return err
	}
	r.Response.Header.Set(fasthttp.HeaderETag, entityTag(g.GetGeneration()))
	return r.writeJSON(fasthttp.StatusOK, describeGateway(g))
}

// replaceCredential handles PATCH. Nothing else can change: a running process would lack the revocations of a new tenant.
func (a *api) replaceCredential(r *request) error {
	g, err := r.pathGateway()
	if err != nil {
		return err
	}

	sent := map[string]json.RawMessage{}
	if err := httpapi.DecodeJSON(r.RequestCtx, &sent); err != nil {
		return err
	}
	in := gatewayMembers{Certificate: g.GetCertificateName()}
	if len(sent) != 1 || json.Unmarshal(sent["credential"], &in.Credential) != nil || in.Credential == "" {
		return invalidField("", "only a gateway's credential can be replaced; for any other change, register one under a new name")
	}

	cond, err := r.ifMatch(g.GetGeneration())
	if err != nil {
		return err
	}
	_, hash, err := a.makeCredential(r, g.GetId(), &in)
	if err != nil {
		return err
	}

	next := proto.CloneOf(g)
	next.Credential = hash[:]
	err = a.Propose.Commit(r.ctx, &command.PutGateway{Gateway: next, Expect: cond.Expect})
	if errors.Is(err, command.Stale) {
		return errChanged
	}
	if err != nil {
		return err
	}

	if err := a.refreshView(r); err != nil {
		return err
	}
	return a.getGateway(r)
}

// ensureUniqueName deletes the new gateway g and fails if a concurrent request registered the same name
// first. The state machine does not enforce unique names. Each request checks after its own commit, so only
// the first gateway remains.
func (a *api) ensureUniqueName(r *request, g *state.Gateway) error {
	for _, other := range r.view.Gateways() {
		first := other.GetGeneration() < g.GetGeneration() || other.GetGeneration() == g.GetGeneration() && other.GetId() < g.GetId()
		if other.GetName() != g.GetName() || !first {
			continue
		}
		if _, err := access.WithKeyPerKind(a.Propose)(r.ctx, &command.DeleteGateway{Id: g.GetId()}); err != nil {
			return err
		}
		return conflictError("exists", "name", "a gateway of this name was registered concurrently as %s; choose another name, or delete that gateway", other.GetId())
	}
	return nil
}

func (r *request) checkGateway(name string, tenants []string) error {
	if name == "" || len(name) > maxGatewayName-9 ||
		strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.") != "" {
		return invalidField("name", "1 to 55 letters, digits, '-', '_' and '.'")
	}
	if len(tenants) > maxGatewayTenants {
		return invalidField("tenants", "at most 1000; leave it out for all")
	}
	for i, t := range tenants {
		if r.view.Tenant(t) == nil {
			return invalidField("tenants", "one of the tenants does not exist")
		}
		if slices.Contains(tenants[:i], t) {
			return invalidField("tenants", "a tenant is listed twice")
		}
	}
	return nil
}

// gatewayLine is the list entry for one gateway process. A registered gateway with no known process gets one
// entry with ages of -1.
type gatewayLine struct {
	ID         string   `json:"id"`
	Name       string   `json:"name"`
	Instance   string   `json:"instance"`
	Tenants    []string `json:"tenants"`
	CertName   string   `json:"certificate_name,omitempty"`
	Addr       string   `json:"addr"`
	Head       uint64   `json:"head"`
	HeadAgeMS  int64    `json:"head_age_ms"` // time since the gateway was last known to be current
	Epoch      uint64   `json:"epoch"`
	LastSeenMS int64    `json:"last_seen_ms"`
	Live       bool     `json:"live"`
	FailMode   string   `json:"fail_mode,omitempty"`
	BoundMS    int64    `json:"bound_ms,omitempty"`
	Kinds      []string `json:"kinds,omitempty"`
	Deleted    bool     `json:"deleted,omitempty"` // the credential is gone, but the process has not signed off
	CreatedAt  int64    `json:"created_at,omitempty"`

	RevocationsOnly bool  `json:"revocations_only,omitempty"`
	LingerMS        int64 `json:"linger_ms,omitempty"`

	record string // tells processes with the same name apart
}

func (l *gatewayLine) sortKey() string { return l.ID + "\x00" + l.Instance + "\x00" + l.record }

func (a *api) listGateways(r *request) error {
	seen, err := a.Gateways.Instances(r.ctx)
	if err != nil {
		return err
	}

	var lines []gatewayLine
	for _, g := range r.view.Gateways() {
		line := gatewayLine{
			ID: g.GetId(), Name: g.GetName(), Tenants: append([]string{}, g.GetTenants()...),
			HeadAgeMS: -1, LastSeenMS: -1, CreatedAt: toSeconds(g.GetCreatedAt()), CertName: g.GetCertificateName(),
			RevocationsOnly: g.GetRevocationsOnly(),
		}
		before := len(lines)
		for _, s := range seen {
			if s.Gateway == g.GetId() {
				lines = append(lines, line.withInstance(r.view, &s))
			}
		}
		if len(lines) == before {
			lines = append(lines, line)
		}
	}

	for _, s := range seen {
		if r.view.Gateway(s.Gateway) == nil {
			line := gatewayLine{ID: cmp.Or(s.Gateway, s.Instance), Tenants: []string{}, Deleted: s.Gateway != ""}
			lines = append(lines, line.withInstance(r.view, &s))
		}
	}

	if search := state.NewSearch(r.query.Get("search")); search != nil {
		lines = slices.DeleteFunc(lines, func(l gatewayLine) bool { return !search.MatchesAny(l.ID, l.Name, l.Instance) })
	}
	p, err := pageOf(a, r, "gateways", lines, (*gatewayLine).sortKey)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

func (l gatewayLine) withInstance(v *state.View, s *Instance) gatewayLine {
	l.Instance = s.Instance
	l.Addr = s.Addr
	l.Head = s.Head
	l.Epoch = s.Epoch
	l.LastSeenMS = s.SeenMS
	l.Live = s.Live
	l.FailMode = wire.FailModeName(s.FailOpen)
	l.BoundMS = s.BoundMS
	l.LingerMS = s.LingerMS
	l.record = s.ID
	if s.Kinds != "" {
		l.Kinds = strings.Split(s.Kinds, ",")
	}
	l.HeadAgeMS = s.HeadMS
	if s.Epoch == v.Epoch() && s.Head >= v.Head() {
		l.HeadAgeMS = s.SeenMS
	}
	return l
}

// deleteGateway deletes a gateway by ID or name. Its credential stops working, so its processes close and sign off
// when they next reach a node. Until then, receipts wait for them.
func (a *api) deleteGateway(r *request) error {
	id := httpapi.PathParam(r.RequestCtx, "id")
	if g, err := r.pathGateway(); err == nil {
		id = g.GetId()
	}
	return httpapi.NoContentOr(r.RequestCtx, a.Propose.Commit(r.ctx, &command.DeleteGateway{Id: id}))
}

// writeOffInstance removes a dead gateway process from receipts. The gateway is given by ID or name, and may
// have been deleted. The instance "*" stands for all of its processes.
func (a *api) writeOffInstance(r *request) error {
	id := httpapi.PathParam(r.RequestCtx, "id")
	name := httpapi.PathParam(r.RequestCtx, "instance")
	instances, err := a.Gateways.Instances(r.ctx)
	if err != nil {
		return err
	}
	instances = slices.DeleteFunc(instances, func(i Instance) bool {
		ofGateway := cmp.Or(i.Gateway, i.Instance) == id || gatewayName(i.Gateway) == id
		return !ofGateway || name != "*" && name != i.Instance
	})
	if name != "*" {
		instances = withoutSuccessors(instances)
	}
	writeOff := &command.WriteOffGatewayInstance{Gateway: id, Name: name}
	for _, instance := range instances {
		writeOff.Records = append(writeOff.Records, instance.ID)
	}
	return httpapi.NoContentOr(r.RequestCtx, a.Propose.Commit(r.ctx, writeOff))
}

// withoutSuccessors picks the dead among processes that share a name, as after a crash and a restart. It spares
// the one that polled last and all that are live, but always returns the one that has been silent longest.
func withoutSuccessors(sameName []Instance) []Instance {
	if len(sameName) < 2 {
		return sameName
	}
	slices.SortStableFunc(sameName, func(a, b Instance) int {
		return cmp.Compare(uint64(b.SeenMS), uint64(a.SeenMS)) // -1, for never, comes first
	})
	return append(sameName[:1], slices.DeleteFunc(sameName[1:len(sameName)-1], func(i Instance) bool { return i.Live })...)
}

// gatewayName returns the name from which createGateway has made the ID.
func gatewayName(id string) string { return id[:max(strings.LastIndexByte(id, '-'), 0)] }
