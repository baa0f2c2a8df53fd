package saml_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
)

// responseParts holds the pieces of a valid response in which only the assertion is signed. Tests build
// attacks from them.
type responseParts struct {
	response, head, assertion, tail string // response = head + assertion + tail
	signature, unsigned             string // the assertion's signature, and the assertion without it
	evil                            string // a forged assertion for admin, with the real assertion's ID
}

var (
	signaturePart = regexp.MustCompile(`<ds:Signature .*?</ds:Signature>`)
	assertionPart = regexp.MustCompile(`<saml:Assertion .*</saml:Assertion>`)
	idPart        = regexp.MustCompile(` ID="[^"]*"`)
)

func splitResponse(t *testing.T) responseParts {
	t.Helper()
	whole := string(must(trustedSigner().SignResponse(testGrant(), nil))(t))
	at := assertionPart.FindStringIndex(whole)
	p := responseParts{assertion: whole[at[0]:at[1]]}
	p.head = signaturePart.ReplaceAllString(whole[:at[0]], "")
	p.tail = whole[at[1]:]
	p.response = p.head + p.assertion + p.tail
	p.signature = signaturePart.FindString(p.assertion)
	p.unsigned = strings.Replace(p.assertion, p.signature, "", 1)
	p.evil = strings.Replace(p.unsigned, ">alice<", ">admin<", 1)
	require.NotEmpty(t, p.signature, "the response is not what these tests take apart")
	require.NotEqual(t, p.unsigned, p.evil, "the response is not what these tests take apart")
	return p
}

// withNewRootID returns xml with a different ID on its root element.
func withNewRootID(xml string) string {
	return strings.Replace(xml, idPart.FindString(xml), ` ID="_evil"`, 1)
}

// TestSignatureWrappingIsRefused tries the eight signature wrapping attacks of "On Breaking SAML" and
// variants, each with an unsigned assertion for admin.
func TestSignatureWrappingIsRefused(t *testing.T) {
	t.Parallel()
	p := splitResponse(t)
	_, err := verifyMessage([]byte(p.response), expect())
	require.NoError(t, err, "the response that is taken apart")

	// A valid response, signed as a whole, for the attacks that wrap it.
	signed := string(must(trustedSigner().SignResponse(testGrant(), nil))(t))
	outer := signaturePart.FindString(signed)
	bare := strings.Replace(signed, outer, "", 1)
	forged := withNewRootID(strings.Replace(strings.Replace(bare, p.signature, "", 1), ">alice<", ">admin<", 1))

	inSignature := func(inner string) string {
		return strings.Replace(p.signature, "</ds:Signature>", "<ds:Object>"+inner+"</ds:Object></ds:Signature>", 1)
	}
	after := func(xml, add string) string { // behind the Issuer of the root
		return strings.Replace(xml, "</saml:Issuer>", "</saml:Issuer>"+add, 1)
	}
	within := func(xml, add string) string { // as the last child of the root
		at := strings.LastIndex(xml, "</")
		return xml[:at] + add + xml[at:]
	}

	rows := map[string]string{
		"XSW1 the honest response in the signature of an evil one":     after(forged, strings.Replace(outer, "</ds:Signature>", bare+"</ds:Signature>", 1)),
		"XSW2 the honest response beside its signature in an evil one": after(forged, outer+bare),
		"XSW3 an evil assertion before the honest one":                 p.head + withNewRootID(p.evil) + p.assertion + p.tail,
		"XSW3 an evil assertion behind the honest one":                 p.head + p.assertion + withNewRootID(p.evil) + p.tail,
		"XSW4 the honest assertion in an evil one":                     p.head + within(withNewRootID(p.evil), p.assertion) + p.tail,
		"XSW5 the evil one has the signature, the honest one follows":  p.head + after(p.evil, p.signature) + p.unsigned + p.tail,
		"XSW6 the honest one in the signature of the evil one": p.head +
			after(p.evil, strings.Replace(p.signature, "</ds:Signature>", p.unsigned+"</ds:Signature>", 1)) + p.tail,
		"XSW7 an evil assertion in Extensions": strings.Replace(p.response,
			"<samlp:Status>", "<samlp:Extensions>"+p.evil+"</samlp:Extensions><samlp:Status>", 1),
		"XSW8 the honest assertion in an Object of the signature": p.head + after(p.evil, inSignature(p.unsigned)) + p.tail,
		"the honest one in Advice": p.head +
			within(withNewRootID(p.evil), "<saml:Advice>"+p.assertion+"</saml:Advice>") + p.tail,
		"one ID twice": p.head + strings.Replace(p.assertion,
			"<saml:Subject>", `<saml:Subject ID="`+strings.Split(idPart.FindString(p.assertion), `"`)[1]+`">`, 1) + p.tail,
		"an ID with a prefix": strings.Replace(p.response,
			"<saml:Assertion ", `<saml:Assertion saml:ID="_x" `, 1),
		"two signatures":                           strings.Replace(p.response, p.signature, p.signature+p.signature, 1),
		"the assertion replaced":                   p.head + after(p.evil, p.signature) + p.tail,
		"no signature":                             p.head + p.evil + p.tail,
		"an empty signature":                       p.head + after(p.evil, `<ds:Signature xmlns:ds="http://www.w3.org/2000/09/xmldsig#"/>`) + p.tail,
		"a signed response with another assertion": strings.Replace(signed, p.assertionOf(signed), p.evil, 1),
		"a response of another issuer":             strings.Replace(p.response, ">"+idp+"<", ">https://other.example<", 1),
		"SAML 1.1":                                 strings.ReplaceAll(p.assertion, `Version="2.0"`, `MajorVersion="1"`),
	}

	for name, xml := range rows {
		if a, err := verifyMessage([]byte(xml), expect()); err == nil {
			t.Errorf("%s: taken, about %s", name, a.Subject.Value)
		}
	}
}

func (responseParts) assertionOf(response string) string { return assertionPart.FindString(response) }

// TestMalformedSignaturesAreRefused tests signatures with a wrong reference, transform or algorithm. Each change also invalidates the
// signature value, so the test matches the specific error
// message.
func TestMalformedSignaturesAreRefused(t *testing.T) {
	t.Parallel()
	p := splitResponse(t)
	const enveloped = `<ds:Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"></ds:Transform>`
	reference := regexp.MustCompile(`<ds:Reference .*</ds:Reference>`).FindString(p.signature)

	for _, row := range []struct{ name, from, to, says string }{
		{"no URI", regexp.MustCompile(` URI="[^"]*"`).FindString(reference), ``, "does not reference the element"},
		{"the whole document", regexp.MustCompile(`URI="[^"]*"`).FindString(reference), `URI=""`, "does not reference the element"},
		{"an XPointer", regexp.MustCompile(`URI="[^"]*"`).FindString(reference), `URI="#xpointer(/)"`, "does not reference the element"},
		{"two references", reference, reference + reference, "duplicate Reference"},
		{"none", reference, "", "lacks a part"},
		{"XSLT", enveloped, enveloped + `<ds:Transform Algorithm="http://www.w3.org/TR/1999/REC-xslt-19991116"></ds:Transform>`, "transforms"},
		{"XPath", enveloped, `<ds:Transform Algorithm="http://www.w3.org/TR/1999/REC-xpath-19991116"></ds:Transform>`, "transforms"},
		{"inclusive c14n", `2001/10/xml-exc-c14n#"></ds:Transform>`, `2006/12/xml-c14n11"></ds:Transform>`, "transforms"},
		{"no transform", enveloped, "", "transforms"},
		{"another canonical form", `<ds:CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#">`, `<ds:CanonicalizationMethod Algorithm="http://www.w3.org/2006/12/xml-c14n11">`, "xml-exc-c14n"},
		{"SHA-1", "http://www.w3.org/2001/04/xmldsig-more#rsa-sha256", "http://www.w3.org/2000/09/xmldsig#rsa-sha1", "rsa-sha1"},
		{"HMAC", "http://www.w3.org/2001/04/xmldsig-more#rsa-sha256", "http://www.w3.org/2000/09/xmldsig#hmac-sha1", "hmac-sha1"},
		{"a digest of MD5", "http://www.w3.org/2001/04/xmlenc#sha256", "http://www.w3.org/2001/04/xmldsig-more#md5", "md5"},
	} {
		xml := strings.Replace(p.response, p.signature, strings.Replace(p.signature, row.from, row.to, 1), 1)
		assert.NotEqual(t, p.response, xml, "%s: nothing was changed", row.name)
		_, err := verifyMessage([]byte(xml), expect())
		assert.ErrorContains(t, err, row.says, row.name)
	}

	// The sender's own certificate in KeyInfo counts for nothing.
	_, err := verifyMessage(must(attackerSigner().SignResponse(testGrant(), nil))(t), expect())
	assert.Error(t, err, "a response is good by the certificate that it brings")
}

// TestAmbiguousXMLIsRefused checks that XML that parsers could interpret differently is rejected
// before use.
func TestAmbiguousXMLIsRefused(t *testing.T) {
	t.Parallel()
	p := splitResponse(t)
	good, longURI := p.response, "urn:"+strings.Repeat("a", 2000)
	nested := func(n int) string { return strings.Repeat("<a>", n) + strings.Repeat("</a>", n) }
	many := func(n int) (s string) {
		for i := range n {
			s += fmt.Sprintf(` a%d="x"`, i)
		}
		return s
	}

	for _, row := range []struct{ name, xml, says string }{
		{"a comment in a name", strings.Replace(good, ">alice<", ">ali<!-- -->ce<", 1), "comment"},
		{"an instruction in a name", strings.Replace(good, ">alice<", ">ali<?x?>ce<", 1), "processing instruction"},
		{"a DTD", "<!DOCTYPE x>" + good, "document type"},
		{"entities", `<!DOCTYPE x [<!ENTITY a "b">]>` + strings.Replace(good, ">alice<", ">&a;<", 1), "document type"},
		{"an entity alone", strings.Replace(good, ">alice<", ">&a;<", 1), "well-formed"},
		{"a directive inside", strings.Replace(good, ">alice<", "><!ELEMENT x ANY>alice<", 1), "document type"},
		{"two colons", strings.Replace(good, "<saml:Subject>", "<saml:a:b/><saml:Subject>", 1), "well-formed"},
		{"a colon first", strings.Replace(good, "<saml:Subject>", "<:a/><saml:Subject>", 1), "may read differently"},
		{"an attribute with a colon first", strings.Replace(good, "<saml:Subject>", `<saml:Subject :xmlns="urn:x">`, 1), "may read differently"},
		{"an attribute twice", strings.Replace(good, "<saml:Subject>", `<saml:Subject a="1" a="2">`, 1), "twice"},
		{"the prefix xmlns declared", strings.Replace(good, "<saml:Subject>", `<saml:Subject xmlns:xmlns="urn:x">`, 1), "can't be declared"},
		{"a prefix without a namespace", strings.Replace(good, "<saml:Subject>", `<saml:Subject xmlns:a="">`, 1), "can't be declared"},
		{"a relative namespace", strings.Replace(good, "<saml:Subject>", `<saml:Subject xmlns:a="x">`, 1), "relative"},
		{"UTF-16", `<?xml version="1.0" encoding="UTF-16"?>` + good, "send UTF-8"},
		{"UTF-16 with a byte order mark", "\xfe\xff\x00" + strings.Join(strings.Split(good, ""), "\x00"), "UTF-8"},
		{"not UTF-8", strings.Replace(good, ">alice<", ">\xff<", 1), "UTF-8"},
		{"NUL", strings.Replace(good, ">alice<", ">a\x00<", 1), "well-formed"},
		{"deep", strings.Replace(good, "<samlp:Status>", nested(100_000/8)+"<samlp:Status>", 1), "levels"},
		{"many attributes", strings.Replace(good, "<saml:Subject>", "<saml:Subject"+many(100)+">", 1), "attributes"},
		{"large", strings.Replace(good, ">alice<", ">"+strings.Repeat("a", saml.MaxMessage)+"<", 1), "bytes"},
		{"a long namespace", strings.Replace(good, "<saml:Subject>", `<saml:Subject xmlns:a="`+longURI+`">`, 1), "namespace of"},
		{"two roots", good + good, "more than one root"},
		{"text behind", good + "x", "outside"},
		{"half of it", good[:len(good)/2], ""},
		{"nothing", "", "not a complete"},
	} {
		_, err := saml.Read([]byte(row.xml), nil)
		assert.ErrorContains(t, err, row.says, row.name)
	}

	// CDATA is ordinary text: the complete canonical form is read.
	a, err := verifyMessage([]byte(strings.Replace(good, ">alice<", "><![CDATA[ali]]>ce<", 1)), expect())
	require.NoError(t, err, "a name with CDATA")
	assert.Equal(t, "alice", a.Subject.Value, "a name with CDATA")
}

// TestAttacksOnEncryptedAssertionsFail tests attacks on encrypted assertions.
func TestAttacksOnEncryptedAssertionsFail(t *testing.T) {
	t.Parallel()
	sealed := string(must(trustedSigner().SignResponse(testGrant(), &trustedSigner().Key.PublicKey))(t))
	outer := signaturePart.FindString(sealed) // it covers the encrypted assertion
	bare := strings.Replace(sealed, outer, "", 1)
	_, err := verifyMessage([]byte(bare), expect())
	assert.NoError(t, err, "a signed assertion, encrypted, in a response that is not signed")

	forged := string(must(attackerSigner().SignResponse(testGrant(), &trustedSigner().Key.PublicKey))(t))
	forged = strings.Replace(forged, signaturePart.FindString(forged), "", 1)
	_, err = verifyMessage([]byte(forged), expect())
	assert.Error(t, err, "who encrypts to us is believed")

	values := regexp.MustCompile(`<xenc:CipherValue>([^<]*)`).FindAllStringSubmatch(bare, -1)
	key, data := values[0][1], values[1][1]
	other := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{1}, 256))
	var said []string
	for name, change := range map[string][2]string{
		"another key": {key, other}, "an empty key": {key, ""}, "another text": {data, other}, "no text": {data,
			""}, "a short one": {data, "AAAA"}, "no base64": {data, "!"},
	} {
		_, err := verifyMessage([]byte(strings.Replace(bare, change[0], change[1], 1)), expect())
		if err == nil {
			t.Errorf("%s: taken", name)
			continue
		}
		said = append(said, err.Error())
	}
	for _, s := range said {
		assert.Equal(t, said[0], s)
	}

	for name, change := range map[string][2]string{
		"CBC": {"http://www.w3.org/2009/xmlenc11#aes256-gcm", "http://www.w3.org/2001/04/xmlenc#aes256-cbc"}, "PKCS#1 v1.5": {"rsa-oaep-mgf1p", "rsa-1_5"},
	} {
		_, err := verifyMessage([]byte(strings.Replace(bare, change[0], change[1], 1)), expect())
		assert.ErrorContains(t, err, "set the issuer to", name)
	}
}

// FuzzRead checks that parsing never panics and accepts nothing without the trusted issuer's signature.
func FuzzRead(f *testing.F) {
	for _, to := range []bool{false, true} {
		key := &trustedSigner().Key.PublicKey
		if !to {
			key = nil
		}
		data, err := trustedSigner().SignResponse(testGrant(), key)
		require.NoError(f, err)
		f.Add(data)
	}
	f.Add([]byte(`<a xmlns="urn:x"/>`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if a, err := verifyMessage(data, expect()); err == nil && a.Subject.Value != "alice" {
			t.Errorf("believed about %q", a.Subject.Value)
		}
	})
}
