package federation

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/validation"
)

// refusedField returns the field that err names, or "" if err is nil.
func refusedField(t *testing.T, err error) string {
	t.Helper()
	if refusal, ok := errors.AsType[*validation.FieldError](err); ok {
		return refusal.Field
	}
	assert.NoError(t, err)
	return ""
}

func TestProviderSettingsAreChecked(t *testing.T) {
	t.Parallel()
	type provider = state.IdentityProvider
	const own, document = "https://sts.example", "https://corp.example/metadata"
	const entra = "https://login.microsoftonline.com/{tenantid}/v2.0"
	broker := &Broker{cfg: Config{Outbound: outbound.New(outbound.Config{})}}

	for _, tt := range []struct {
		name   string
		change *provider
		want   string
	}{
		{"OpenID Connect needs only an issuer and a client", &provider{ClientId: "us"}, ""},
		{"the client is required", &provider{}, "client_id"},
		{"a name must fit into a path", &provider{Name: "a/b"}, "name"},
		{"a name is more than dots", &provider{Name: ".."}, "name"},
		{"there are only two kinds", &provider{Kind: "ldap"}, "kind"},
		{"the issuer is not our own", &provider{Issuer: own}, "issuer"},
		{"the issuer is not Entra's pattern", &provider{Issuer: entra}, "issuer"},
		{"the issuer is no private address", &provider{Issuer: "https://10.0.0.1"}, "issuer"},
		{"the scope includes openid", &provider{ClientId: "us", Scope: "profile"}, "scope"},
		{"only SAML has metadata", &provider{ClientId: "us", MetadataUri: document}, "metadata"},
		{"a mapping of roles needs their claim", &provider{ClientId: "us", RoleMapping: mapping("a", "b")}, "roles_claim"},
		{"a mapping has two sides", &provider{ClientId: "us", ClaimMapping: mapping("", "email")}, "claim_mapping"},
		{"a private key in PEM is not its own ID", &provider{PrivateKeyId: "-----BEGIN PRIVATE KEY-----\nMC4C"}, "private_key_id"},
		{"nor is one in JSON", &provider{PrivateKeyId: `{"kty":"OKP","d":"nWGx"}`}, "private_key_id"},
		{"SAML needs only an entity ID and metadata", &provider{Kind: KindSAML, Issuer: "urn:corp", MetadataUri: document}, ""},
		{"the metadata is required", &provider{Kind: KindSAML}, "metadata"},
		{"the metadata is at no private address", &provider{Kind: KindSAML, MetadataUri: "https://169.254.169.254/"}, "metadata"},
		{"SAML has no client", &provider{Kind: KindSAML, MetadataUri: document, ClientId: "us"}, "client_id"},
		{"SAML cannot be asked again", &provider{Kind: KindSAML, MetadataUri: document, RecheckAfter: 60}, "recheck_after"},
	} {
		p := &provider{Name: "corp", Kind: KindOIDC, Issuer: "https://corp.example"}
		proto.Merge(p, tt.change)
		assert.Equal(t, tt.want, refusedField(t, broker.CheckProvider(p, own)), tt.name)
	}

	assert.ErrorContains(t, broker.CheckProvider(&provider{Name: "corp", Kind: KindOIDC, Issuer: entra}, own), "your tenant's ID")
}

func TestSAMLApplicationSettingsAreChecked(t *testing.T) {
	t.Parallel()
	postingTo := func(locations ...string) *saml.Role {
		role := new(saml.Role)
		for _, location := range locations {
			role.Consumers = append(role.Consumers, saml.Endpoint{Binding: saml.BindingPost, Location: location})
		}
		return role
	}
	for _, tt := range []struct {
		name     string
		settings *state.ServiceProvider
		role     *saml.Role
		want     string
	}{
		{"assertions go to https", nil, postingTo(wiki), ""},
		{"http will do on loopback", nil, postingTo("http://127.0.0.1:8080/acs"), ""},
		{"http will not do elsewhere", nil, postingTo("http://localhost.example/acs"), "metadata"},
		{"one secure address is enough", nil, postingTo("http://wiki.example", wiki), ""},
		{"an address has no user", nil, postingTo("https://wiki.example@evil.example"), "metadata"},
		{"an address is required", nil, postingTo(), "metadata"},
		{"signed requests need a certificate", &state.ServiceProvider{SignedRequests: true}, postingTo(wiki), "signed_requests"},
		{"encryption needs a certificate", &state.ServiceProvider{Encrypt: true}, postingTo(wiki), "encrypt_assertions"},
	} {
		assert.Equal(t, tt.want, refusedField(t, new(Broker).CheckApplication(tt.settings, tt.role)), tt.name)
	}
}
