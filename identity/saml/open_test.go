package saml_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestIssuedAssertionsAreAccepted round-trips a bare assertion, a response, and an encrypted assertion.
func TestIssuedAssertionsAreAccepted(t *testing.T) {
	t.Parallel()
	for name, data := range map[string][]byte{
		"an assertion": must(trustedSigner().SignAssertion(testGrant()))(t),
		"a response":   must(trustedSigner().SignResponse(testGrant(), nil))(t),
		"encrypted":    must(trustedSigner().SignResponse(testGrant(), &trustedSigner().Key.PublicKey))(t),
	} {
		a, err := verifyMessage(data, expect())
		if err != nil {
			t.Errorf("%s: %v\n%s", name, err, data)
			continue
		}
		assert.Equal(t, "alice", a.Subject.Value, name)
		assert.Equal(t, idp, a.Issuer, name)
		assert.Equal(t, "s1", a.Login.Session, name)
		require.Len(t, a.Attributes, 1, name)
		assert.Equal(t, "b", a.Attributes[0].Values[1], name)
	}
}

// TestXMLSec verifies this package's signatures with xmlsec1.
func TestXMLSec(t *testing.T) {
	testsuite.Join(t, "saml")
	t.Parallel()
	testsuite.Program(t, "xmlsec1", "xmlsec1")
	dir := t.TempDir()
	certificate := filepath.Join(dir, "idp.der")
	require.NoError(t, os.WriteFile(certificate, trustedSigner().Certificate, 0o600))
	for tag, data := range map[string][]byte{
		"urn:oasis:names:tc:SAML:2.0:assertion:Assertion": must(trustedSigner().SignAssertion(testGrant()))(t),
		"urn:oasis:names:tc:SAML:2.0:protocol:Response":   must(trustedSigner().SignResponse(testGrant(), nil))(t),
	} {
		file := filepath.Join(dir, "message.xml")
		require.NoError(t, os.WriteFile(file, data, 0o600))
		out, err := exec.CommandContext(t.Context(), "xmlsec1", "--verify", "--enabled-reference-uris",
			"same-doc", "--pubkey-cert-der", certificate, "--id-attr:ID", tag, file).CombinedOutput()
		assert.NoError(t, err, "%s: %s %s", tag, out, data)
	}
	_ = saml.MaxMessage
}
