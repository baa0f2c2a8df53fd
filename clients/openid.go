package clients

import (
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

const (
	responseCode     = "code"
	subjectPublic    = "public"
	subjectPairwise  = "pairwise"
	deliveryPoll     = "poll"
	defaultEncMethod = "A128CBC-HS256" // OpenID Connect Registration §2
)

// responseTypes maps each supported response type to the grant types it requires (OpenID Connect Registration
// §2). The response type "token" alone is not supported (RFC 9700 §2.1.2).
func responseTypes() map[string][]oauth.GrantType {
	code, implicit := oauth.GrantAuthorizationCode, oauth.GrantImplicit
	return map[string][]oauth.GrantType{
		responseCode:          {code},
		"id_token":            {implicit},
		"id_token token":      {implicit},
		"code id_token":       {code, implicit},
		"code token":          {code, implicit},
		"code id_token token": {code, implicit},
	}
}

// checkResponses checks that the response types and grant types are consistent.
func (r *Registration) checkResponses() error {
	known := responseTypes()
	var needed []string
	for i, t := range r.ResponseTypes {
		grants, ok := known[t]
		if !ok || slices.Contains(r.ResponseTypes[:i], t) {
			return fieldErrorf("response_types", "code, id_token, id_token token, code id_token, code token or code id_token token, each once and with its words in this order")
		}
		for _, g := range grants {
			if !r.hasGrant(g) {
				return fieldErrorf("response_types", "%q needs the grant type %s among grant_types", t, g)
			}
			needed = append(needed, string(g))
		}
	}
	for _, g := range []oauth.GrantType{oauth.GrantAuthorizationCode, oauth.GrantImplicit} {
		if r.hasGrant(g) && !slices.Contains(needed, string(g)) {
			return fieldErrorf("response_types", "no response type uses the grant type %s; add one or remove the grant type", g)
		}
	}
	if r.BackchannelDelivery != "" && (!r.hasGrant(oauth.GrantCIBA) || r.BackchannelDelivery != deliveryPoll) {
		return fieldErrorf("backchannel_token_delivery_mode", "must be poll, and requires the grant type %s", oauth.GrantCIBA)
	}
	return nil
}

// checkSubject validates subject_type and sector_identifier_uri. Pairwise subjects require a single sector
// host (OpenID Connect Core §8.1).
func (r *Registration) checkSubject() error {
	switch r.SubjectType {
	case "", subjectPublic, subjectPairwise:
	default:
		return fieldErrorf("subject_type", "must be public or pairwise")
	}

	const field = "sector_identifier_uri"
	if r.SectorIdentifierURI != "" {
		u, ok := parseAbsoluteURI(r.SectorIdentifierURI)
		secure := ok && (u.Scheme == "https" || u.Scheme == "http" && isLoopback(u.Hostname()))
		if !secure || !plainAuthority(u) {
			return fieldErrorf(field, "an https URL, or http on loopback, of at most %d bytes is needed", maxURI)
		}
		return nil
	}

	hosts := redirectHosts(r.RedirectURIs)
	lacksCommonHost := len(hosts) > 1 || len(hosts) == 1 && hosts[0] == ""
	if r.SubjectType == subjectPairwise && lacksCommonHost {
		return fieldErrorf(field, "required for subject_type pairwise, because the redirect URIs do not share one host")
	}
	return nil
}

// choosesSector reports whether a client gives itself pairwise subjects, or those of another host. old may be nil.
func choosesSector(old, next *state.Client) bool {
	hosts := func(c *state.Client) []string {
		if uri := c.GetSectorIdentifierUri(); uri != "" {
			return redirectHosts([]string{uri})
		}
		return redirectHosts(c.GetRedirectUris())
	}
	return next.GetSubjectType() == subjectPairwise && (old.GetSubjectType() != subjectPairwise || !slices.Equal(hosts(old), hosts(next)))
}

// redirectHosts returns the distinct hosts of uris, with "" for a URI that has no host.
func redirectHosts(uris []string) []string {
	var hosts []string
	for _, s := range uris {
		host := ""
		if u, err := url.Parse(s); err == nil {
			host = strings.ToLower(u.Hostname())
		}
		if !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// checkInitiateLogin requires https for initiate_login_uri, even on loopback (OpenID Connect
// Registration §2).
func (r *Registration) checkInitiateLogin() error {
	uri := r.InitiateLoginURI
	if uri != "" && !strings.HasPrefix(strings.ToLower(uri), "https://") {
		return fieldErrorf("initiate_login_uri", "must be an https URL, even on loopback (OpenID Connect Registration §2)")
	}
	return nil
}

// checkLogout validates the logout settings and initiate_login_uri.
func (r *Registration) checkLogout() error {
	const post = "post_logout_redirect_uris"
	for i, s := range r.PostLogoutRedirectURIs {
		if err := checkRedirectTarget(indexedField(post, i), s, r.schemes...); err != nil {
			return err
		}
	}

	for _, m := range r.valuesWithRule("endpoint") {
		if m.value != "" && (state.PrivateScheme(m.value) != "" || checkRedirectTarget(m.field, m.value) != nil) {
			return fieldErrorf(m.field, "an https URL, or http on loopback, of at most %d bytes is needed, without fragment", maxURI)
		}
	}
	hasLogoutOrigin := func(s string) bool { return originOf(s) == originOf(r.FrontchannelLogoutURI) }
	if r.FrontchannelLogoutURI != "" && !slices.ContainsFunc(r.RedirectURIs, hasLogoutOrigin) {
		return fieldErrorf("frontchannel_logout_uri", "it must have scheme, host and port of one of the redirect_uris (OpenID Connect Front-Channel Logout §2)")
	}

	if r.FrontchannelLogoutSession && r.FrontchannelLogoutURI == "" {
		return fieldErrorf("frontchannel_logout_session_required", "it needs a frontchannel_logout_uri")
	}
	if r.BackchannelLogoutSession && r.BackchannelLogoutURI == "" {
		return fieldErrorf("backchannel_logout_session_required", "it needs a backchannel_logout_uri")
	}
	if r.IDTokenOmitSID && (r.FrontchannelLogoutURI != "" || r.BackchannelLogoutURI != "") {
		return fieldErrorf("id_token_omit_sid", "a client with a front-channel or back-channel logout URI needs sid to find the session that has ended")
	}
	return nil
}

func originOf(uri string) string {
	u, err := url.Parse(uri)
	if err != nil {
		return ""
	}
	port := u.Port()
	if port == "" {
		port = map[string]string{"https": "443", "http": "80"}[u.Scheme]
	}
	return u.Scheme + "://" + net.JoinHostPort(strings.ToLower(u.Hostname()), port)
}

func defaultEnc(alg, enc string) string {
	if alg != "" && enc == "" {
		return defaultEncMethod
	}
	return enc
}

// checkAlgs validates algorithms (never "none"), ACR values, authorization_details types and claim rules.
func (r *Registration) checkAlgs() error {
	for _, rule := range [...]struct {
		name  string
		known []string
	}{
		{"server_alg", state.SigningAlgs()},
		{"client_alg", AssertionAlgs()},
		{"jwe_alg", verify.EncryptionAlgs()},
		{"jwe_enc", verify.EncryptionMethods()},
	} {
		for _, m := range r.valuesWithRule(rule.name) {
			if m.value != "" && !slices.Contains(rule.known, m.value) {
				return fieldErrorf(m.field, "one of %s is needed", strings.Join(rule.known, ", "))
			}
		}
	}

	if err := r.checkEncryption(); err != nil {
		return err
	}
	if r.signsRequests() && !r.hasSigningKeys() {
		return fieldErrorf("jwks", "signed request objects need the client's public keys, or a jwks_uri")
	}
	if len(r.DefaultACRValues) > maxItems || slices.ContainsFunc(r.DefaultACRValues, notToken) {
		return fieldErrorf("default_acr_values", "at most %d names without spaces", maxItems)
	}
	if err := CheckDetailsTypes(r.DetailsTypes); err != nil {
		return err
	}
	return r.checkClaimSettings()
}

// checkEncryption validates the encryption settings and checks that the client has matching keys.
func (r *Registration) checkEncryption() error {
	switch {
	case r.AccessTokenEncryptedAlg != "" && r.AccessTokenFormat == formatOpaque:
		return fieldErrorf("access_token_encrypted_response_alg", "opaque tokens can't be encrypted; leave this out, or change access_token_format")
	case r.AccessTokenEncryptedFor != "" && r.AccessTokenEncryptedAlg == "":
		return fieldErrorf("access_token_encrypted_for", "it needs an access_token_encrypted_response_alg")
	}

	for _, m := range [...]struct {
		alg, enc, kind string
		own            bool // the key is the client's own
	}{
		{r.IDTokenEncryptedAlg, r.IDTokenEncryptedEnc, "id_token", true}, {r.UserinfoEncryptedAlg, r.UserinfoEncryptedEnc, "userinfo", true},
		{r.AccessTokenEncryptedAlg, r.AccessTokenEncryptedEnc, "access_token", r.ownEncryption()},
	} {
		if m.enc != "" && m.alg == "" {
			return fieldErrorf(m.kind+"_encrypted_response_enc", "it needs a %s_encrypted_response_alg", m.kind)
		}
		if m.alg == "" || !m.own {
			continue
		}
		if r.JWKSURI != "" {
			continue // remote keys are checked at encryption time
		}
		if _, err := verify.FindEncryptionKey(r.JWKS, m.alg); err != nil {
			return fieldErrorf("jwks", "%s_encrypted_response_alg %s needs a public key of the client for it, with use enc or without use, or a jwks_uri: %v", m.kind, m.alg, err)
		}
	}
	return nil
}

// CheckDetailsTypes validates the number and syntax of authorization_details types (RFC 9396 §2).
func CheckDetailsTypes(types []string) error {
	if len(types) > maxItems || slices.ContainsFunc(types, notToken) {
		return fieldErrorf("authorization_details_types", "at most %d names without spaces", maxItems)
	}
	return nil
}

// notToken reports whether s is invalid as an item of a space-separated list.
func notToken(s string) bool {
	return s == "" || len(s) > maxText || strings.ContainsFunc(s, isUnsafeInName)
}

// checkBinding validates the tls_client_auth names (RFC 8705 §2.1.2) and the token binding settings.
func (r *Registration) checkBinding() error {
	names := 0
	for _, m := range [...]struct {
		field, value string
		ok           func(string) bool
	}{
		{"tls_client_auth_subject_dn", r.TLSSubjectDN, validDN},
		{"tls_client_auth_san_dns", r.TLSSanDNS, func(s string) bool { return !notToken(s) && !strings.ContainsAny(s, "*:/@") }},
		{"tls_client_auth_san_uri", r.TLSSanURI, func(s string) bool { _, ok := parseAbsoluteURI(s); return ok }},
		{"tls_client_auth_san_ip", r.TLSSanIP, func(s string) bool { a, err := netip.ParseAddr(s); return err == nil && a.Zone() == "" }},
		{"tls_client_auth_san_email", r.TLSSanEmail, func(s string) bool { return !notToken(s) && strings.Count(s, "@") == 1 }},
	} {
		if m.value == "" {
			continue
		}
		names++
		switch {
		case r.AuthMethod != string(oauth.AuthTLS):
			return fieldErrorf(m.field, "it is for tls_client_auth only; leave it out")
		case names > 1:
			return fieldErrorf(m.field, "set only one expected certificate name (RFC 8705 §2.1.2)")
		case !m.ok(m.value):
			return fieldErrorf(m.field, "the value is malformed or contains a wildcard")
		}
	}

	public := r.AuthMethod == string(oauth.AuthNone)
	needsRotation := public && !r.DPoPBound && !r.TLSBound
	switch {
	case r.AuthMethod == string(oauth.AuthTLS) && names == 0:
		return fieldErrorf("tls_client_auth_subject_dn", "tls_client_auth needs one of tls_client_auth_subject_dn, _san_dns, _san_uri, _san_ip and _san_email")
	case r.DPoPBound && r.TLSBound:
		return fieldErrorf("dpop_bound_access_tokens", "tokens are bound to a DPoP key or to a certificate, not to both")
	case r.RefreshRotation != nil && !*r.RefreshRotation && needsRotation:
		return fieldErrorf("refresh_token_rotation", "a public client's refresh tokens rotate, unless dpop_bound_access_tokens or tls_client_certificate_bound_access_tokens is set (RFC 9700 §4.14.2)")
	}
	return nil
}
