package keymanagers

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

// maxConnectors is the size of the connector cache. An evicted connector is rebuilt on demand.
const maxConnectors = 4096

// DraftGeneration marks a record with connection settings that are only being tried. Its connector is not cached.
const DraftGeneration = math.MaxUint64

// RegistryConfig configures key manager validation and the connector cache. Only Vendors is optional.
type RegistryConfig struct {
	Vendors []Vendor
	// Outbound sends the requests to key managers. Each key manager wraps it in its own HTTP client.
	Outbound *outbound.Client
	// Seal and Open encrypt and decrypt connector secrets with a cluster key.
	Seal func(v *state.View, label string, plain []byte) (string, error)
	Open state.OpenFunc
	// Issuer returns the tenant's own issuer, which no other key manager may use.
	Issuer func(v *state.View, tenant string) (string, error)
	// TenantOf returns the local tenant that an issuer URL belongs to, by path or by host.
	TenantOf func(v *state.View, issuer string) (tenant string, ok bool)
}

// Registry holds the known vendors, validates key managers and caches their connectors. The key manager
// records are in the state. Registry is safe for concurrent use.
type Registry struct {
	cfg    RegistryConfig
	tokens tokenMemory

	mu         sync.Mutex
	connectors map[connectorKey]*cachedConnector
}

type connectorKey struct{ tenant, name string }

// cachedConnector is a lazily built API client (connector) for one version of a key manager's settings.
type cachedConnector struct {
	id        uint64
	version   state.Version
	connector func() (Connector, error)
}

// NewRegistry validates cfg and returns a Registry. Vendor types must be unique.
func NewRegistry(cfg RegistryConfig) (*Registry, error) {
	if validation.AnyNil(cfg.Outbound, cfg.Seal, cfg.Open, cfg.Issuer, cfg.TenantOf) {
		return nil, errors.New("keymanagers: RegistryConfig needs Outbound, Seal, Open, Issuer and TenantOf")
	}
	for i, v := range cfg.Vendors {
		if v.Type == "" || v.New == nil || slices.ContainsFunc(cfg.Vendors[:i], func(o Vendor) bool { return o.Type == v.Type }) {
			return nil, fmt.Errorf("keymanagers: vendor %d (%q) has no type of its own, or no New", i, v.Type)
		}
	}
	return &Registry{cfg: cfg, connectors: map[connectorKey]*cachedConnector{}}, nil
}

// Vendors returns all known kinds of key managers.
func (r *Registry) Vendors() []Vendor { return r.cfg.Vendors }

// Vendor returns the supported key manager product, such as Keycloak or Okta, whose Type equals kind.
func (r *Registry) Vendor(kind string) (Vendor, bool) {
	i := slices.IndexFunc(r.cfg.Vendors, func(v Vendor) bool { return v.Type == kind })
	if i < 0 {
		return Vendor{}, false
	}
	return r.cfg.Vendors[i], true
}

// Get looks up a key manager by name among the tenant's own and those shared with all tenants. The built-in
// key manager (Keyraft itself) is always found. The caller must not modify the result.
func (r *Registry) Get(v *state.View, tenant, name string) (*state.KeyManager, bool) {
	m := v.KeyManager(tenant, name)
	if name == match.Resident {
		return r.residentManager(v, tenant, m), true
	}
	return m, m != nil
}

// StoredRecord returns a copy of a key manager's record to modify and write back, or false if it is unknown.
// For the built-in key manager (Keyraft itself), it clears the fields that are computed rather than stored,
// such as the issuer and endpoints. That record has version 0 until it is first saved.
func (r *Registry) StoredRecord(v *state.View, tenant, name string) (*state.KeyManager, bool) {
	m, ok := r.Get(v, tenant, name)
	if !ok {
		return nil, false
	}
	m = proto.CloneOf(m)
	if name == match.Resident {
		m.Issuer = ""
		m.WellKnownUrl = ""
		m.Endpoints = nil
		m.CertificatesKind = ""
		m.Certificates = ""
	}
	return m, true
}

// List returns the key managers that a tenant has, the built-in one first.
func (r *Registry) List(v *state.View, tenant string) []*state.KeyManager {
	built, _ := r.Get(v, tenant, match.Resident)
	out := []*state.KeyManager{built}
	for _, m := range v.KeyManagers(tenant) {
		if m.GetName() != match.Resident {
			out = append(out, m)
		}
	}
	return out
}

// residentManager builds the built-in key manager from its stored record, which may be nil, and the tenant's
// issuer.
func (r *Registry) residentManager(v *state.View, tenant string, row *state.KeyManager) *state.KeyManager {
	m := &state.KeyManager{DisplayName: "Keyraft", Registration: true, TokenGeneration: true, OutOfBand: true}
	if row != nil {
		m = proto.CloneOf(row)
	}
	m.Tenant = tenant
	m.Name = match.Resident
	m.Type = match.Resident
	if issuer, err := r.cfg.Issuer(v, tenant); err == nil { // fails only while the cluster has no issuer
		m.Issuer = issuer
		m.WellKnownUrl = issuer + "/.well-known/openid-configuration"
		m.Endpoints = residentEndpoints(issuer)
		m.CertificatesKind = CertificatesJWKS
		m.Certificates = m.Endpoints.Jwks
	}
	return m
}

func residentEndpoints(issuer string) *state.KeyManagerEndpoints {
	at := oauth.EndpointURL(issuer, "/oauth2/")
	return &state.KeyManagerEndpoints{
		Token: at + "token", Authorize: at + "authorize", Introspect: at + "introspect", Revoke: at + "revoke",
		Userinfo: at + "userinfo", Register: at + "register", Jwks: at + "jwks",
	}
}

// ConnectorFor returns a key manager's connector, which is cached until the key manager changes. An invalid
// setting gives a *validation.FieldError.
func (r *Registry) ConnectorFor(v *state.View, m *state.KeyManager) (Connector, error) {
	if m.GetGeneration() == DraftGeneration {
		return r.newConnector(v, m)
	}

	key, version := connectorKey{m.GetTenant(), m.GetName()}, v.VersionOf(m.GetGeneration())
	r.mu.Lock()
	old := r.connectors[key]
	if old != nil && old.id == m.GetId() && !old.version.Before(version) {
		r.mu.Unlock()
		if version.Before(old.version) {
			// The caller has an older view. The newer connector may use another server, which must not
			// receive secrets unsealed for the old server.
			return r.newConnector(v, m)
		}
		return old.connector()
	}

	next := &cachedConnector{m.GetId(), version, sync.OnceValues(func() (Connector, error) { return r.newConnector(v, m) })}
	if old == nil && len(r.connectors) >= maxConnectors {
		for other, entry := range r.connectors {
			delete(r.connectors, other)
			old = entry
			break
		}
	}
	r.connectors[key] = next
	r.mu.Unlock()

	if old != nil {
		old.close()
	}

	c, err := next.connector()
	if err != nil { // do not cache errors; this node may just lack a cluster key yet
		r.mu.Lock()
		if r.connectors[key] == next {
			delete(r.connectors, key)
		}
		r.mu.Unlock()
	}
	return c, err
}

// close releases the connector's resources, such as a plug-in process. Running calls may finish.
func (m *cachedConnector) close() {
	c, err := m.connector()
	if err != nil {
		return
	}
	if open, ok := c.(io.Closer); ok {
		_ = open.Close() // no caller needs the result
	}
}

// newConnector decrypts a key manager's secret settings and builds the client (connector) for its API.
func (r *Registry) newConnector(v *state.View, m *state.KeyManager) (Connector, error) {
	vendor, ok := r.Vendor(m.GetType())
	if !ok {
		return nil, validation.Errorf("type", "this node knows no connector %q; the node runs another version, or the plug-in is missing", m.GetType())
	}
	settings := Settings{}
	for _, s := range m.GetConnection() {
		values := s.GetValues()
		if len(s.GetSealed()) > 0 {
			var err error
			if values, err = r.OpenSetting(v, m, s); err != nil {
				return nil, err
			}
		}
		settings[s.GetName()] = values
	}
	return r.buildConnector(v, vendor, m, settings)
}

func (r *Registry) buildConnector(v *state.View, vendor Vendor, m *state.KeyManager, settings Settings) (Connector, error) {
	client, err := r.ClientFor(v, m)
	if err != nil {
		return nil, err
	}
	return vendor.New(connectorConfig(m, settings, client))
}

// connectorConfig returns a connector's configuration. It uses the real endpoints, not the display URLs shown
// to developers.
func connectorConfig(m *state.KeyManager, settings Settings, client *outbound.Client) Config {
	e := m.GetEndpoints()
	return Config{
		Tenant: m.GetTenant(), Name: m.GetName(), Issuer: m.GetIssuer(), Settings: settings,
		HTTP: NewHTTP(HTTPConfig{Name: m.GetName(), Outbound: client}), HasCertificate: len(m.GetTls().GetClientCertificate()) > 0,
		Endpoints: Endpoints{
			Token: e.GetToken(), Authorize: e.GetAuthorize(), Introspect: e.GetIntrospect(), Revoke: e.GetRevoke(),
			Userinfo: e.GetUserinfo(), Register: e.GetRegister(), Scopes: e.GetScopes(), JWKS: e.GetJwks(),
		},
	}
}
