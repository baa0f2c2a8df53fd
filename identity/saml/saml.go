// Package saml parses, verifies and creates SAML 2.0 assertions, responses, requests, logout messages and
// metadata.
//
// Only signed bytes are trusted: Open reparses the assertion from the canonical form that was verified.
// Before that, the raw XML tokens are checked so that parsers cannot disagree. A message must have one root,
// no DTD or comments, unique IDs, correctly placed signatures and exactly one assertion.
// Anything ambiguous is rejected, not repaired.
//
// The package has no state, network access or clock; callers supply the keys and the time. Everything is safe
// for concurrent use. Times are Unix seconds and sizes are bytes. Errors are human-readable and quote only
// short names from a message.
//
// Sources: saml-core-2.0-os, saml-bindings-2.0-os, saml-profiles-2.0-os, saml-metadata-2.0-os; RFC 7522 §3;
// xmldsig-core, xml-exc-c14n, xmlenc-core1; "On Breaking SAML: Be Whoever You Want to Be" (USENIX Security 2012).
package saml

import "errors"

// XML namespaces used in SAML documents.
const (
	nsProtocol  = "urn:oasis:names:tc:SAML:2.0:protocol"
	nsAssertion = "urn:oasis:names:tc:SAML:2.0:assertion"
	nsMetadata  = "urn:oasis:names:tc:SAML:2.0:metadata"
	nsSignature = "http://www.w3.org/2000/09/xmldsig#"
	nsEncrypted = "http://www.w3.org/2001/04/xmlenc#"
	nsXML       = "http://www.w3.org/XML/1998/namespace"
)

// URIs used in SAML messages.
const (
	// BindingRedirect and BindingPost are how messages travel through a browser.
	BindingRedirect = "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-Redirect"
	BindingPost     = "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST"

	bearer        = "urn:oasis:names:tc:SAML:2.0:cm:bearer"
	statusSuccess = "urn:oasis:names:tc:SAML:2.0:status:Success"
	statusPartial = "urn:oasis:names:tc:SAML:2.0:status:PartialLogout"

	// Formats of a NameID (core §8.3).
	NamePersistent  = "urn:oasis:names:tc:SAML:2.0:nameid-format:persistent"
	NameTransient   = "urn:oasis:names:tc:SAML:2.0:nameid-format:transient"
	NameEmail       = "urn:oasis:names:tc:SAML:1.1:nameid-format:emailAddress"
	NameUnspecified = "urn:oasis:names:tc:SAML:1.1:nameid-format:unspecified"
)

// Second-level status codes of a failed login (core §3.2.2.2), without their common prefix.
const (
	StatusNoPassive           = "NoPassive"
	StatusNoAuthnContext      = "NoAuthnContext"
	StatusInvalidNameIDPolicy = "InvalidNameIDPolicy"
	StatusUnknownPrincipal    = "UnknownPrincipal"
)

// MetadataPath is the path of a tenant's SAML metadata below its issuer. The full URL is also the tenant's
// entity ID, both as identity provider and as service provider.
const MetadataPath = "/saml/metadata"

// ErrSignature means that none of the given keys verifies the message's signature.
var ErrSignature = errors.New("it is not signed by a key of its issuer; compare the issuer's certificates with the registered ones")
