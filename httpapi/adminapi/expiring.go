package adminapi

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/verify"
)

// expiredShownFor is how long something stays in the list after it has expired, since it may explain a failure.
const expiredShownFor = 7 * 24 * time.Hour

// Expiring is a credential, certificate or key with the end of its life.
type Expiring struct {
	Kind      string `json:"kind"`
	Tenant    string `json:"tenant,omitempty"`
	ID        string `json:"id"`               // of the record or the node that holds it
	Detail    string `json:"detail,omitempty"` // a name, the ID of a secret, or the subject of a certificate
	ExpiresAt int64  `json:"expires_at"`       // Unix seconds
	Expired   bool   `json:"expired"`
	Automatic bool   `json:"automatic"` // Keyraft replaces it by itself

	Application     string `json:"application,omitempty"` // of an API key
	ApplicationName string `json:"application_name,omitempty"`
}

// DescribeCertificates returns an entry for each certificate (DER) that can be parsed.
func DescribeCertificates(kind, id string, certificates ...[]byte) (all []Expiring) {
	for _, der := range certificates {
		if c, err := x509.ParseCertificate(der); err == nil {
			name := cmp.Or(c.Subject.String(), strings.Join(c.DNSNames, " "))
			all = append(all, Expiring{Kind: kind, ID: id, Detail: name, ExpiresAt: c.NotAfter.Unix()})
		}
	}
	return all
}

// DescribePEM is DescribeCertificates for PEM text.
func DescribePEM(kind, id string, text []byte) (all []Expiring) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		all = append(all, DescribeCertificates(kind, id, block.Bytes)...)
	}
	return all
}

func (a *api) expiringEndpoints() []endpoint {
	query := []string{"within", "limit", "cursor"}
	return []endpoint{
		{method: "GET", path: "/admin/v1/expiring", tenanted: true, offersStale: true, timeout: time.Minute, query: query, serve: a.listExpiring},
		{
			method: "GET", path: clusterPath + "/expiring", offersStale: true, timeout: time.Minute, query: query, cost: httpapi.Lengthy,
			serve: a.listAllExpiring,
		},
	}
}

// listExpiring lists what expires in one tenant.
func (a *api) listExpiring(r *request) error {
	s, err := a.newExpirySearch(r)
	if err != nil {
		return err
	}
	if err := s.addTenant(r.ctx, r.tenant); err != nil {
		return err
	}
	return s.writePage(r, "expiring", nil)
}

// listAllExpiring lists what expires in all tenants, in the cluster itself, and at each node.
func (a *api) listAllExpiring(r *request) error {
	s, err := a.newExpirySearch(r)
	if err != nil {
		return err
	}
	byNode := a.Cluster.Certificates(r.ctx)
	for _, certificates := range byNode {
		s.add("", certificates...)
	}
	for _, k := range r.view.ClusterKeys("ca") {
		if k.GetStatus() == "active" {
			s.add("", DescribeCertificates("cluster_ca", "ca", k.GetPublicPart())...)
		}
	}
	s.add("", s.adminTokens[""]...)
	for _, t := range r.view.Tenants() {
		if t.GetDisabled() {
			continue
		}
		if err := s.addTenant(r.ctx, t.GetId()); err != nil {
			return err
		}
	}
	return s.writePage(r, "all expiring", listMissingNodes(r.view, byNode))
}

// expirySearch collects what expires within a span of time. It leaves disabled records out.
type expirySearch struct {
	api           *api
	view          *state.View
	from, now, to int64                 // Unix seconds
	adminTokens   map[string][]Expiring // by tenant
	found         map[Expiring]string   // with the place in the list
}

func (a *api) newExpirySearch(r *request) (*expirySearch, error) {
	text := cmp.Or(r.query.Get("within"), "30d")
	if number, inDays := strings.CutSuffix(text, "d"); inDays {
		if days, err := strconv.ParseUint(number, 10, 16); err == nil {
			text = fmt.Sprint(24*days, "h")
		}
	}
	within, err := parseDuration("within", text)
	if err != nil {
		return nil, err
	}

	now := a.Now()
	s := &expirySearch{
		api: a, view: r.view, from: now.Add(-expiredShownFor).Unix(), now: now.Unix(), to: now.Add(within).Unix(),
		adminTokens: map[string][]Expiring{}, found: map[Expiring]string{},
	}
	r.view.AdminTokens(func(_ [32]byte, t *state.AdminToken) {
		e := Expiring{Kind: "admin_token", ID: t.GetId(), Detail: t.GetName(), ExpiresAt: toSeconds(t.GetExpiresAt())}
		s.adminTokens[t.GetTenant()] = append(s.adminTokens[t.GetTenant()], e)
	})
	return s, nil
}

// add keeps the entries within the span. An ExpiresAt of 0, which means never, is outside it.
func (s *expirySearch) add(tenant string, entries ...Expiring) {
	for _, e := range entries {
		if s.from <= e.ExpiresAt && e.ExpiresAt <= s.to {
			e.Tenant = tenant
			place := fmt.Sprintf("%012d %.12x", e.ExpiresAt, sha256.Sum256(fmt.Appendf(nil, "%#v", e)))
			e.Expired = e.ExpiresAt <= s.now
			s.found[e] = place
		}
	}
}

func (s *expirySearch) writePage(r *request, list string, missingNodes []string) error {
	p, err := pageOf(s.api, r, list, slices.Collect(maps.Keys(s.found)), func(e *Expiring) string { return s.found[*e] })
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, struct {
		page[Expiring]
		Missing []string `json:"missing_nodes,omitempty"`
	}{p, missingNodes})
}

func (s *expirySearch) addTenant(ctx context.Context, tenant string) error {
	s.add(tenant, s.adminTokens[tenant]...)
	for _, t := range s.view.InitialAccessTokens(tenant) {
		if t.GetUnlimited() || t.GetUsesLeft() > 0 {
			s.add(tenant, Expiring{Kind: "initial_access_token", ID: t.GetId(), ExpiresAt: t.GetExpiresAt()})
		}
	}
	s.addKeys(tenant)
	s.addPartners(tenant)
	listClients := func(tenant, after string, limit int) ([]*state.Client, error) {
		return s.view.ListClients(tenant, after, limit), nil
	}
	listAPIKeys := func(tenant, after string, limit int) ([]*state.APIKey, error) {
		keys, _, err := s.view.FindAPIKeys(tenant, "", "", state.Query{After: after, Limit: limit})
		return keys, err
	}
	return errors.Join(
		visitRows(ctx, tenant, listClients, s.addClient),
		visitRows(ctx, tenant, listAPIKeys, s.addAPIKey),
		s.addExternalKeys(ctx, tenant),
	)
}

// visitRows calls visit for each row of a tenant's table, and holds only one page in memory.
func visitRows[R interface{ GetId() string }](
	ctx context.Context, tenant string, list func(tenant, after string, limit int) ([]R, error), visit func(R) error,
) error {
	for after := ""; ctx.Err() == nil; {
		rows, err := list(tenant, after, 1000)
		if err != nil || len(rows) == 0 {
			return err
		}
		for _, row := range rows {
			if err := visit(row); err != nil {
				return err
			}
			after = row.GetId()
		}
	}
	return ctx.Err()
}

func (s *expirySearch) addClient(c *state.Client) error {
	if c.GetDisabled() || len(c.GetAgent().GetAncestors()) > 0 { // agents that an agent has started are meant to end soon
		return nil
	}
	tenant, id := c.GetTenant(), c.GetId()
	for i, secret := range c.GetSecrets() {
		if end := toSeconds(secret.GetExpiresAt()); i == 0 || end > s.now { // a replaced secret matters only while it works
			s.add(tenant, Expiring{Kind: "client_secret", ID: id, Detail: secret.GetId(), ExpiresAt: end})
		}
	}
	s.add(tenant, Expiring{Kind: "agent", ID: id, Detail: c.GetName(), ExpiresAt: c.GetAgent().GetExpiresAt()})
	var set struct{ Keys []struct{ X5c [][]byte } }
	if len(c.GetJwks()) > 0 && json.Unmarshal(c.GetJwks(), &set) == nil {
		for _, key := range set.Keys {
			s.add(tenant, DescribeCertificates("client_certificate", id, key.X5c...)...)
		}
	}
	return nil
}

func (s *expirySearch) addAPIKey(k *state.APIKey) error {
	if k.GetExpiresAt() < s.from || k.GetExpiresAt() > s.to { // so its application need not be read
		return nil
	}

	app, err := s.view.Application(k.GetTenant(), k.GetApplication())
	s.add(k.GetTenant(), Expiring{
		Kind: "api_key", ID: k.GetId(), Detail: k.GetName(), ExpiresAt: k.GetExpiresAt(),
		Application: app.GetId(), ApplicationName: app.GetName(),
	})
	return err
}

// addExternalKeys adds the application keys at other key managers. Those at the built-in one are clients here.
func (s *expirySearch) addExternalKeys(ctx context.Context, tenant string) error {
	for _, m := range s.view.KeyManagers(tenant) {
		if m.GetId() == 0 {
			continue
		}
		refs, err := s.view.KeysAt(m.GetId(), tenant, math.MaxInt)
		if err != nil {
			return err
		}

		for _, ref := range refs {
			k, err := s.view.ApplicationKey(tenant, ref.Application, ref.Key)
			if err := cmp.Or(err, ctx.Err()); err != nil {
				return err
			}
			end := k.GetSecretExpiresAt()
			s.add(tenant, Expiring{Kind: "application_key", ID: ref.Application, Detail: k.GetConsumerKey(), ExpiresAt: end})
		}
	}
	return nil
}

func (s *expirySearch) addKeys(tenant string) {
	keys := s.view.SigningKeys(tenant)
	for _, k := range keys {
		if k.GetStatus() == "active" {
			end := toSeconds(s.api.keys.NextRotation(keys, k.GetAlg()))
			s.add(tenant, Expiring{Kind: "signing_key", ID: k.GetId(), Detail: k.GetAlg(), ExpiresAt: end, Automatic: true})
		}
	}
	for _, k := range s.api.Federation.Keys().List(s.view, tenant) {
		if k.State != federation.Retired {
			s.add(tenant, DescribeCertificates("saml_key", k.State, k.Certificate)...)
		}
	}
}

func withTLS(certificates [][]byte, t *state.ServerTLS) [][]byte {
	return slices.Concat(certificates, t.GetCaCertificates(), t.GetClientCertificate())
}

// addPartners adds the stored certificates of other servers.
func (s *expirySearch) addPartners(tenant string) {
	for _, p := range onlyEnabled(s.view.TrustedIssuers(tenant)) {
		s.add(tenant, DescribeCertificates("trusted_issuer", p.RecordName(), withTLS(p.GetCertificates(), p.GetTls())...)...)
	}
	for _, p := range onlyEnabled(s.view.UserStores(tenant)) {
		s.add(tenant, DescribeCertificates("user_store", p.GetName(), p.GetAuthorities()...)...)
	}
	for _, p := range onlyEnabled(s.view.KeyManagers(tenant)) {
		if p.GetTenant() != tenant { // only its owner can renew a shared one
			continue
		}
		certificates, _ := verify.ParsePEM(p.GetCertificates()) // it may be the URL of a key set
		s.add(tenant, DescribeCertificates("key_manager", p.GetName(), withTLS(certificates, p.GetTls())...)...)
	}
	for _, p := range onlyEnabled(s.view.IdentityProviders(tenant)) {
		s.add(tenant, describeMetadata("identity_provider", p.GetName(), p.GetIssuer(), p.GetMetadata())...)
		s.add(tenant, DescribeCertificates("identity_provider", p.GetName(), withTLS(nil, p.GetTls())...)...)
	}
	for _, p := range onlyEnabled(s.view.ServiceProviders(tenant)) {
		s.add(tenant, describeMetadata("service_provider", p.GetEntityId(), p.GetEntityId(), p.GetMetadata())...)
	}
}

func onlyEnabled[R interface{ GetDisabled() bool }](records []R) []R {
	return slices.DeleteFunc(slices.Clone(records), R.GetDisabled)
}

// describeMetadata returns the end of SAML metadata and of its certificates.
func describeMetadata(kind, id, entityID string, metadata []byte) []Expiring {
	entity, err := saml.ReadMetadata(metadata, entityID, 0) // at the time 0, it also reads what has expired
	if err != nil {
		return nil
	}
	all := []Expiring{{Kind: kind, ID: id, Detail: "validUntil", ExpiresAt: entity.Ends}}
	for _, role := range []*saml.Role{entity.IDP, entity.SP} {
		if role != nil {
			all = append(all, DescribeCertificates(kind, id, slices.Concat(role.Signing, role.Encryption)...)...)
		}
	}
	return all
}
