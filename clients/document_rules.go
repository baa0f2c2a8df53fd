package clients

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

const (
	// maxURLID is the longest client ID that is a URL, in bytes. The ID appears in every token.
	maxURLID = 512
)

// IsURLID reports whether a client ID is written as an https URL. It does not validate the URL.
func IsURLID(id string) bool { return strings.HasPrefix(id, "https://") }

// checkURLID validates a client ID that is a URL (Client ID Metadata Document §3). The error is a *validation.FieldError.
func checkURLID(id string) error {
	const field = "client_id"
	u, ok := parseAbsoluteURI(id)
	if !ok || !IsURLID(id) || !plainAuthority(u) || len(id) > maxURLID || strings.ContainsAny(id, "\"<>^`{|}") {
		return fieldErrorf(field, "an https URL of at most %d bytes is needed, without user information (@) and fragment (#)", maxURLID)
	}
	if u.Path == "" || u.Path == "/" {
		return fieldErrorf(field, "the URL needs a path, such as /client.json")
	}

	// u.Path is decoded, because web servers also resolve %2e%2e, and some of them ..; and backslashes.
	for segment := range strings.FieldsFuncSeq(u.Path, func(r rune) bool { return r == '/' || r == '\\' }) {
		if name, _, _ := strings.Cut(segment, ";"); name == "." || name == ".." {
			return fieldErrorf(field, "the URL's path must not have the segments . and ..")
		}
	}
	return nil
}

// ParseDocumentPolicy validates the tenant setting client_id_metadata_documents and returns the hosts to store.
// raw is "off", "all", a list of hosts, or nil for the default. The error is a *validation.FieldError.
func ParseDocumentPolicy(raw json.RawMessage) ([]string, error) {
	const field = "client_id_metadata_documents"
	var listed, hosts []string
	switch word, _ := jsonString(raw); {
	case raw == nil || word == "off":
	case word == "all":
		hosts = []string{state.AnyDocumentHost}
	case json.Unmarshal(raw, &listed) != nil || len(listed) > maxItems:
		return nil, fieldErrorf(field, `must be "off", "all" or a list of at most %d hosts, such as ["app.example"]`, maxItems)
	}

	for _, host := range listed {
		host = strings.ToLower(host)
		name := strings.TrimPrefix(host, "*.")
		u, err := url.Parse("https://" + name)
		if err != nil || u.Host != name || len(name) > maxDomain || !plainAuthority(u) {
			return nil, fieldErrorf(field, "%.128q is not a host; write it without scheme and path, such as app.example, app.example:8443 or *.app.example", host)
		}
		if !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts, nil
}

// DescribeDocumentPolicy returns the API form of the stored hosts: "off", "all" or the list.
func DescribeDocumentPolicy(hosts []string) any {
	switch {
	case len(hosts) == 0:
		return "off"
	case hosts[0] == state.AnyDocumentHost:
		return "all"
	}
	return hosts
}

// The errors for a document that is not about the requested client. They quote nothing from it.
var (
	errNoDocument  = metadataError("client_id", "the URL does not lead to a JSON object with the member client_id")
	errOtherClient = metadataError("client_id", "the value in the document must equal the document's URL exactly")
)

// document holds the members of a Client ID Metadata Document, in the form of a dynamic registration request.
type document map[string]json.RawMessage

// optionalDocumentMembers lists the members that a client can do without. One document serves all
// authorization servers, so a value that this server cannot use is ignored.
func optionalDocumentMembers() []string {
	return []string{
		"scope", "client_uri", "logo_uri", "policy_uri", "tos_uri", "contacts", "software_id", "software_version",
		"post_logout_redirect_uris", "backchannel_logout_uri", "backchannel_logout_session_required", "id_token_signed_response_alg",
	}
}

// strictDocumentMembers lists the other members that are used. All members outside both lists are ignored, so
// a new field of Registration is not open to documents until it is added here.
func strictDocumentMembers() []string {
	return []string{
		"client_name", "application_type", "redirect_uris", "grant_types", "subject_type", "default_max_age", "require_auth_time",
		"token_endpoint_auth_method", "token_endpoint_auth_signing_alg", "jwks", "jwks_uri",
		"dpop_bound_access_tokens", "require_pushed_authorization_requests", "require_signed_request_object", "request_object_signing_alg",
	}
}

// parseDocument checks the document that was fetched from the URL id, and returns the members that this server
// uses (Client ID Metadata Document §4 to §6). The error is a *validation.FieldError.
func parseDocument(id string, body []byte) (document, error) {
	var d document
	if json.Unmarshal(body, &d) != nil {
		return nil, errNoDocument
	}
	maps.DeleteFunc(d, func(_ string, raw json.RawMessage) bool { return string(raw) == "null" })
	switch statedID, ok := jsonString(d["client_id"]); {
	case !ok:
		return nil, errNoDocument
	case statedID != id:
		return nil, errOtherClient
	}
	if scope, _ := jsonString(d["scope"]); scope == "" {
		delete(d, "scope")
	}
	if name, _ := jsonString(d["client_name"]); strings.TrimSpace(name) == "" {
		return nil, fieldErrorf("client_name", "the document needs a name to show to users")
	}
	for _, step := range []func() error{d.checkNoSecrets, d.chooseAuthMethod, d.keepUsableGrants, d.keepUsableRedirects} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	used := slices.Concat(optionalDocumentMembers(), strictDocumentMembers())
	maps.DeleteFunc(d, func(name string, _ json.RawMessage) bool { return !slices.Contains(used, name) })
	return d, nil
}

// readList returns the member with this name, which must be a list of strings. A missing member gives fallback.
func (d document) readList(name string, fallback ...string) ([]string, error) {
	if d[name] == nil {
		return fallback, nil
	}
	var list []string
	if json.Unmarshal(d[name], &list) != nil {
		return nil, fieldErrorf(name, "the value has the wrong type for this field")
	}
	return list, nil
}

func (d document) set(name string, value any) {
	d[name], _ = json.Marshal(value) // strings and lists of strings always encode
}

// checkNoSecrets rejects a document that publishes a secret or a private key (§4.1).
func (d document) checkNoSecrets() error {
	for _, name := range []string{"client_secret", "client_secret_expires_at"} {
		if d[name] != nil {
			return fieldErrorf(name, "a document is public, so it can't hold a secret; leave it out")
		}
	}
	var set struct {
		Keys []map[string]json.RawMessage `json:"keys"`
	}
	_ = json.Unmarshal(d["jwks"], &set) // normalizeJWKS reports a malformed set
	if slices.ContainsFunc(set.Keys, func(key map[string]json.RawMessage) bool { return key["d"] != nil || key["k"] != nil }) {
		return fieldErrorf("jwks", "the document publishes a private key; replace that key, and publish only public keys")
	}
	return nil
}

// chooseAuthMethod sets token_endpoint_auth_method. A client that offers private_key_jwt must use it (§5).
func (d document) chooseAuthMethod() error {
	const field = "token_endpoint_auth_method"
	statedMethod, ok := jsonString(d[field])
	if d[field] != nil && !ok {
		return fieldErrorf(field, "the value has the wrong type for this field")
	}
	offered, err := d.readList("token_endpoint_auth_methods_supported", cmp.Or(statedMethod, string(oauth.AuthNone)))
	switch {
	case err != nil:
		return err
	case statedMethod != "" && !slices.Contains(offered, statedMethod):
		return fieldErrorf(field, "it must be one of token_endpoint_auth_methods_supported")
	case slices.ContainsFunc(offered, func(method string) bool { return strings.HasPrefix(method, "client_secret_") }):
		return fieldErrorf(field, "a client by document has no secret; use none or private_key_jwt")
	case slices.Contains(offered, string(oauth.AuthPrivateKeyJWT)):
		d.set(field, oauth.AuthPrivateKeyJWT)
	case slices.Contains(offered, string(oauth.AuthNone)):
		d.set(field, oauth.AuthNone)
		delete(d, "token_endpoint_auth_signing_alg")
	default:
		return fieldErrorf(field, "one of %s is needed", "none, private_key_jwt")
	}
	return nil
}

// keepUsableGrants keeps only the grant types in which a user consents on a page of this server (§6).
func (d document) keepUsableGrants() error {
	declared, err := d.readList("grant_types", string(oauth.GrantAuthorizationCode))
	if err != nil {
		return err
	}
	responses, err := d.readList("response_types", responseCode)
	if err != nil {
		return err
	}
	var kept []oauth.GrantType
	if slices.Contains(declared, string(oauth.GrantAuthorizationCode)) && slices.Contains(responses, responseCode) {
		kept = append(kept, oauth.GrantAuthorizationCode)
	}
	if slices.Contains(declared, string(oauth.GrantDeviceCode)) {
		kept = append(kept, oauth.GrantDeviceCode)
	}
	if len(kept) == 0 {
		return fieldErrorf("grant_types", "a client by document needs authorization_code with the response type code, or the device grant")
	}
	if slices.Contains(declared, string(oauth.GrantRefreshToken)) {
		kept = append(kept, oauth.GrantRefreshToken)
	}
	d.set("grant_types", kept)
	return nil
}

// keepUsableRedirects removes the redirect URIs that a client could not register in any tenant. A request for such a
// URI then fails, but the client can use its other URIs.
func (d document) keepUsableRedirects() error {
	const field = "redirect_uris"
	declared, err := d.readList(field)
	if err != nil {
		return err
	}
	kind, _ := jsonString(d["application_type"])
	if len(declared) == 0 {
		delete(d, field)
		return nil
	}
	candidate := Registration{ApplicationType: kind, RedirectURIs: declared, schemes: schemesOf(declared)}
	candidate.dropUnusableRedirects()
	d.set(field, candidate.RedirectURIs)
	return candidate.checkRedirect(0)
}

// buildDocumentClient returns the client record for a document. The tenant's registration policy applies, as
// for a client that registers itself. old is the stored client, or nil; an administrator's settings stay.
func (r *Registry) buildDocumentClient(
	ctx context.Context, v *state.View, tenant *state.Tenant, id string, old *state.Client, d document,
) (*state.Client, error) {
	base := &state.Client{Tenant: tenant.GetId(), Id: id, SelfRegistered: true}
	if old != nil {
		base = proto.CloneOf(old)
		base.Scopes = nil // the current policy decides again
		base.GrantTypes = nil
		base.Document = nil
	}

	// The subject type is set afterwards, because the sector of such a client is its ID, not its redirect host.
	subjectType, _ := jsonString(d["subject_type"])
	delete(d, "subject_type")
	for {
		c, err := r.buildSelfClient(ctx, v, tenant, id, base, "", d)
		if err == nil {
			if subjectType == subjectPairwise {
				c.SubjectType = subjectPairwise
			}
			completeDocumentClient(c, old)
			return c, nil
		}

		var invalid *validation.FieldError
		if !errors.As(err, &invalid) {
			return nil, err
		}
		name, _, _ := strings.Cut(invalid.Field, "[")
		if d[name] == nil || !slices.Contains(optionalDocumentMembers(), name) {
			return nil, err
		}
		delete(d, name)
	}
}

// completeDocumentClient sets the values of c that its document does not decide. old is the stored client, or nil.
func completeDocumentClient(c, old *state.Client) {
	// MCP clients add offline_access to their requests, whatever their document lists.
	if slices.Contains(c.GetGrantTypes(), string(oauth.GrantRefreshToken)) && !slices.Contains(c.GetScopes(), "offline_access") {
		c.Scopes = append(c.Scopes, "offline_access")
	}
	c.RequirePkce = true
	c.Approval = &state.Approval{}
	c.Document = &state.ClientDocument{Digest: digestForConsent(c)}
	// People find an agent by its name when they must stop it, so its document cannot rename it.
	if old.GetAgent() != nil {
		c.Name = old.GetName()
	}
}

// digestForConsent returns a hash of the values that decide whom a user lets in. Users are asked again when it
// changes. Keys are not part of it, because clients rotate them regularly.
func digestForConsent(c *state.Client) []byte {
	h := sha256.New()
	redirectURIs := slices.Sorted(slices.Values(c.GetRedirectUris()))
	for _, part := range append([]string{c.GetName(), c.GetAuthMethod(), c.GetSubjectType()}, redirectURIs...) {
		_, _ = fmt.Fprintf(h, "%d:%s", len(part), part) // writes to a hash cannot fail
	}
	return h.Sum(nil)
}

// checkURLClient validates an administrator's change from old (nil for a new client) to c, if the client's ID
// is a URL. The error is a *validation.FieldError.
func checkURLClient(c, old *state.Client) error {
	switch {
	case !IsURLID(c.GetId()):
		return nil
	case c.GetApplication() != "": // sharing the application would take the ID in other tenants
		return fieldErrorf("application", "a client whose id is a URL can't belong to an application")
	case !old.HasDocument():
		return nil
	case c.IsApproved():
		return fieldErrorf("approved", "a client by document can't be approved or get privileges, because its document can change; delete the client, then register the same client_id yourself")
	}
	before, after := reflect.ValueOf(FromClient(old).Registration), reflect.ValueOf(FromClient(c).Registration)
	for i, f := range clientFields() {
		oldValue, newValue := before.Field(i), after.Field(i)
		staysEmpty := newValue.Kind() == reflect.Slice && oldValue.Len()+newValue.Len() == 0
		// Storing a key set again may change its JSON, and that must not keep an administrator from disabling the client.
		if !f.self || f.name == "jwks" || staysEmpty {
			continue
		}
		if !reflect.DeepEqual(oldValue.Interface(), newValue.Interface()) {
			return fieldErrorf(f.name, "the client's document decides this field; leave it unchanged")
		}
	}
	return nil
}

// AllowsRedirect reports whether an authorization request of client c may name the redirect URI. The port of a
// loopback URI is free, unless the client's document says that it is a web application (RFC 8252 §7.3).
func AllowsRedirect(c *state.Client, uri string) bool {
	if c.HasDocument() && c.GetApplicationType() == applicationWeb {
		return slices.Contains(c.GetRedirectUris(), uri)
	}
	return RedirectMatches(c.GetRedirectUris(), uri)
}

// IsLocalRedirect reports whether a valid redirect URI leads to a program on the user's device. Any program
// there can claim such a URI, so it does not identify the client (RFC 8252 §8.6).
func IsLocalRedirect(uri string) bool {
	u, err := url.Parse(uri)
	if err != nil || u.Scheme != "https" {
		return uri != ""
	}
	host := strings.ToLower(u.Hostname())
	address, _ := netip.ParseAddr(host)
	return host == "localhost" || strings.HasSuffix(host, ".localhost") ||
		address.Unmap().IsLoopback() || address.IsUnspecified()
}
