package saml_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
)

func testEntity(id string) *saml.Entity {
	own := [][]byte{trustedSigner().Certificate}
	return &saml.Entity{ID: id, IDP: &saml.Role{
		Signing: own, Encryption: own, SSO: []saml.Endpoint{{Binding: saml.BindingRedirect, Location: id + "/sso"}},
		SLO: []saml.Endpoint{{Binding: saml.BindingPost, Location: id + "/slo"}},
	}}
}

// TestProviderMetadataIsValidated checks the validation of provider metadata.
func TestProviderMetadataIsValidated(t *testing.T) {
	t.Parallel()
	good := string(must(saml.WriteMetadata(testEntity(idp)))(t))
	two := `<EntitiesDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata">` + good + strings.ReplaceAll(good, idp, "https://other.example") + `</EntitiesDescriptor>`

	for _, row := range []struct{ name, xml, id, says string }{
		{"as it is", good, idp, ""},
		{"whoever it is", good, "", ""},
		{"one of two", two, idp, ""},
		{"another provider's", good, "https://other.example", "no provider of the entity id"},
		{"any of two", two, "", "2 providers"},
		{"the same provider twice", strings.ReplaceAll(two, "https://other.example", idp), idp, "2 providers"},
		{"one that has ended", strings.Replace(good, "entityID=", `validUntil="2001-01-01T00:00:00Z" entityID=`, 1), idp, "expired"},
		{"an end that is none", strings.Replace(good, "entityID=", `validUntil="soon" entityID=`, 1), idp, "validUntil"},
		{"without a name", strings.Replace(good, `entityID="`+idp+`"`, "", 1), "", "no entityID"},
		{"a certificate that is none", strings.Replace(good, "X509Certificate>MII", "X509Certificate>AAA", 1), idp, "certificate"},
		{"50 MB", good + strings.Repeat(" ", saml.MaxMetadata), idp, "bytes"},
		{"entities", "<!DOCTYPE x>" + good, idp, "document type"},
		{"a web page", "<html/>", idp, "not SAML 2.0 metadata"},
	} {
		e, err := saml.ReadMetadata([]byte(row.xml), row.id, now)
		if row.says != "" {
			assert.ErrorContains(t, err, row.says, row.name)
		} else if assert.NoError(t, err, row.name) {
			assert.Equal(t, idp, e.ID, row.name)
			assert.Len(t, e.IDP.Signing, 1, row.name)
			assert.Len(t, e.IDP.SSO, 1, row.name)
		}
	}

	e, err := saml.ReadMetadata([]byte(strings.ReplaceAll(good, ` use="encryption"`, "")), idp, now)
	require.NoError(t, err, "a key without a use is for both")
	require.Len(t, e.IDP.Signing, 2, "a key without a use is for both")
	assert.Len(t, e.IDP.Encryption, 1, "a key without a use is for both")

	e, err = saml.ReadMetadata([]byte(strings.Replace(good, idp+"/sso", "javascript:alert(1)", 1)), idp, now)
	require.NoError(t, err)
	assert.Empty(t, e.IDP.SSO)
}

// FuzzMetadata checks that parsing never panics and returns only HTTP or HTTPS endpoints.
func FuzzMetadata(f *testing.F) {
	good, err := saml.WriteMetadata(testEntity(idp))
	require.NoError(f, err)
	f.Add(good)
	f.Add([]byte(`<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="x"/>`))
	f.Fuzz(func(t *testing.T, data []byte) {
		e, err := saml.ReadMetadata(data, "", now)
		if err != nil || e.IDP == nil {
			return
		}
		for _, at := range e.IDP.SSO {
			assert.True(t, strings.HasPrefix(strings.ToLower(at.Location), "http"), "it leads to %q", at.Location)
		}
	})
}

const nestedFederation = `<?xml version="1.0"?><m:EntitiesDescriptor
	xmlns:m="urn:oasis:names:tc:SAML:2.0:metadata"><m:EntitiesDescriptor/><m:EntityDescriptor entityID="a"/>
	<m:EntitiesDescriptor validUntil="2001-01-01T00:00:00Z"><m:EntityDescriptor entityID="old"/></m:EntitiesDescriptor>
	<m:EntityDescriptor entityID="twin"><m:EntityDescriptor entityID="smuggled"/></m:EntityDescriptor>
	<m:EntityDescriptor entityID="twin"/></m:EntitiesDescriptor>`

func TestExtractedEntityKeepsItsNamespacesAndItsEnd(t *testing.T) {
	t.Parallel()
	for id, refusal := range map[string]string{"a": "", "old": "expired", "twin": "several", "": "several", "smuggled": "no provider"} {
		text, err := saml.ExtractEntity([]byte(nestedFederation), id)
		if err == nil {
			_, err = saml.ReadMetadata([]byte(text), "", now)
		}
		if refusal == "" {
			assert.NoError(t, err, id)
		} else {
			assert.ErrorContains(t, err, refusal, id)
		}
	}
}

// FuzzExtractEntity checks that the extracted part says the same about an entity as the whole file.
func FuzzExtractEntity(f *testing.F) {
	f.Add([]byte(nestedFederation), "a")
	f.Add([]byte(nestedFederation[:150]), "old")
	f.Fuzz(func(t *testing.T, data []byte, id string) {
		text, err := saml.ExtractEntity(data, id)
		whole, wholeErr := saml.ReadMetadata(data, id, now)
		if err == nil && wholeErr == nil {
			assert.Equal(t, whole, must(saml.ReadMetadata([]byte(text), id, now))(t))
		}
	})
}
