package main

import (
	"cmp"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
)

// wso2 converts rows of WSO2 database tables to Keyraft clients and users. It reads secrets and password
// hashes in the formats of these WSO2 Java classes: HashingPersistenceProcessor
// (identity-inbound-auth-oauth), PasswordHashProcessor (carbon-kernel) and PBKDF2HashProvider.
type wso2 struct {
	scope   string
	hash    string // password hash format: the part of a PHC string before the salt
	trusted bool   // no client needs consent
}

// check verifies that the server supports the format given by --password-hash.
func (w *wso2) check() error {
	w.hash = strings.ReplaceAll(w.hash, ",", "$")
	size := sha256.Size
	if strings.Contains(w.hash, "sha512") {
		size = sha512.Size
	}
	if seal.CheckPasswordHash(formatPHC(w.hash, make([]byte, 24), make([]byte, size))) != nil {
		return usageErrorf("--password-hash must be sha256, sha512, pbkdf2-sha256,i=ITERATIONS or pbkdf2-sha512,i=ITERATIONS, with 1000 to 1500000 iterations; users with other hashes need new passwords")
	}
	return nil
}

func formatPHC(kind string, salt, hash []byte) string {
	b := base64.RawStdEncoding
	return "$" + kind + "$" + b.EncodeToString(salt) + "$" + b.EncodeToString(hash)
}

// convertRows calls `one` to convert each row of the import table t, and passes the result to emit. A row is
// marked as rejected if it is unreadable or its tenantColumn differs from that of the first readable row.
func convertRows(t *table, tenantColumn string, one func() *importRow, emit func(*importRow)) {
	tenant, first := "", true
	for t.next() {
		if t.bad != nil {
			r := &importRow{Line: t.line}
			r.markRefused("the row can't be read: %v", t.bad)
			emit(r)
			continue
		}
		r, of := one(), t.get(tenantColumn)
		if first {
			tenant, first = of, false
		}
		if of != tenant {
			r.markRefused("it belongs to the tenant %.32q, but the first row belongs to %.32q: use one file for each tenant", of, tenant)
		}
		r.Line = t.line
		emit(r)
	}
}

// readClients converts the WSO2 applications in t to clients and passes them to emit.
func (w *wso2) readClients(t *table, emit func(*importRow)) {
	if t.err = t.requireColumns("CONSUMER_KEY", "CONSUMER_SECRET", "GRANT_TYPES", "CALLBACK_URL"); t.err == nil {
		convertRows(t, "TENANT_ID", func() *importRow { return w.convertClient(t) }, emit)
	}
}

// Maximum token lifetimes that the server accepts, in seconds.
const (
	maxAccessLifetime  = 30 * 86_400
	maxRefreshLifetime = 3650 * 86_400
)

func (w *wso2) convertClient(t *table) *importRow {
	r := &importRow{Name: t.get("CONSUMER_KEY")}
	r.body = map[string]any{
		"client_id": r.Name, "client_name": cmp.Or(t.get("APP_NAME"), r.Name), "enabled": true,
		"token_endpoint_auth_method": string(oauth.AuthSecretBasic), "require_pkce": t.getBool("PKCE_MANDATORY"), "skip_consent": w.trusted,
	}
	if w.scope != "" {
		r.body["scope"] = w.scope
	}
	if state := t.get("APP_STATE"); state != "" && state != "ACTIVE" {
		r.body["enabled"] = false
		r.noteChange("it is disabled because its state is %.32s", state)
	}
	if t.getBool("PKCE_SUPPORT_PLAIN") {
		r.body["pkce_plain_allowed"] = true
		r.noteChange("a plain code_challenge is accepted only while the tenant's wso2_compatibility is on")
	}
	switch strings.ToUpper(t.get("TOKEN_TYPE")) {
	case "":
	case "JWT":
		r.body["access_token_format"] = "jwt"
	default:
		r.body["access_token_format"] = "opaque"
	}
	w.convertLifetime(r, t.get("APP_ACCESS_TOKEN_EXPIRE_TIME"), "access_token_lifetime", maxAccessLifetime)
	w.convertLifetime(r, t.get("USER_ACCESS_TOKEN_EXPIRE_TIME"), "user_access_token_lifetime", maxAccessLifetime)
	w.convertLifetime(r, t.get("REFRESH_TOKEN_EXPIRE_TIME"), "refresh_token_lifetime", maxRefreshLifetime)
	w.convertLifetime(r, t.get("ID_TOKEN_EXPIRE_TIME"), "id_token_lifetime", maxAccessLifetime)
	w.convertAuthMethod(r, t)
	if r.Result == "" {
		w.convertGrants(r, strings.Fields(t.get("GRANT_TYPES")), w.convertCallbacks(r, t.get("CALLBACK_URL")))
	}
	if strings.Contains(t.get("OAUTH_VERSION"), "1.0") {
		r.markRefused("it is an application of OAuth 1.0a")
	}
	return r
}

// convertLifetime parses text as a lifetime in seconds, caps it at `most`, and stores it in the field of r
// that member names. Zero, negative and non-numeric values such as "N/A" leave the field unset, so the
// tenant's default applies.
func (w *wso2) convertLifetime(r *importRow, text, member string, most int64) {
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil || n == 0:
	case n < 0:
		r.noteChange("%s: an unlimited lifetime is not supported; the tenant's default applies", member)
	case n > most:
		r.noteChange("%s: %d seconds in place of %d", member, most, n)
		r.body[member] = most
	default:
		r.body[member] = n
	}
}

// convertAuthMethod sets an imported client's authentication method and secret from the current WSO2 row.
// WSO2's default accepts the secret both in the Basic header and in the form body.
func (w *wso2) convertAuthMethod(r *importRow, t *table) {
	method, secret := t.get("TOKEN_ENDPOINT_AUTH_METHOD"), t.get("CONSUMER_SECRET")
	if t.getBool("BYPASS_CLIENT_CREDENTIALS") {
		r.body["token_endpoint_auth_method"] = string(oauth.AuthNone)
		return
	}
	switch oauth.AuthMethod(method) {
	case "":
		r.body["client_secret_post_allowed"] = true
	case oauth.AuthSecretBasic, oauth.AuthSecretPost, oauth.AuthSecretJWT:
		r.body["token_endpoint_auth_method"] = method
	default:
		r.markRefused("it authenticates with %.64s, which requires its keys or certificates: register it by hand", method)
		return
	}
	var hashed struct{ Algorithm, Hash string }
	switch {
	case secret == "":
		r.markRefused("it has no secret")
	case json.Unmarshal([]byte(secret), &hashed) == nil && hashed.Hash != "":
		if hashed.Algorithm != "SHA-256" {
			r.markRefused("its secret is hashed with %.32s, but only SHA-256 can be imported: give it a new secret", hashed.Algorithm)
		}
		r.body["client_secret_sha256"] = hashed.Hash
	case len(secret) > 128:
		r.markRefused("its secret is encrypted with a key of WSO2's: export it in clear text or as a hash, or give it a new one")
	default:
		r.body["client_secret"] = secret
	}
}

// convertCallbacks converts a WSO2 callback to exact redirect URIs. It accepts a single URL or a list written
// as regexp=(one|other), and skips other patterns.
func (w *wso2) convertCallbacks(r *importRow, text string) []string {
	inner, pattern := strings.CutPrefix(text, "regexp=")
	if text == "" {
		return nil
	}
	list := []string{text}
	if pattern {
		list = strings.Split(strings.TrimSuffix(strings.TrimPrefix(strings.TrimSuffix(strings.TrimPrefix(inner, "^"), "$"), "("), ")"), "|")
	}
	kept := []string{}
	for _, address := range list {
		if pattern {
			address = strings.NewReplacer(`\.`, ".", `\/`, "/", `\?`, "?", `\-`, "-").Replace(address)
		}
		switch {
		case pattern && strings.ContainsAny(address, `*+[](){}^$\`):
			r.noteChange("the callback %.200q is a pattern, and was left out: only exact URLs are supported", address)
		case !safeCallback(address):
			r.noteChange("the callback %.200q was left out: it must use https, http on a loopback host, or a scheme with a dot", address)
		case !slices.Contains(kept, address):
			kept = append(kept, address)
		}
	}
	if pattern && len(kept) > 0 {
		r.noteChange("the callback pattern was replaced by %d exact URLs", len(kept))
	}
	return kept
}

func safeCallback(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(u.Hostname())
	return u.Scheme == "https" || u.Scheme == "http" && (u.Hostname() == "localhost" || err == nil && ip.IsLoopback()) || strings.Contains(u.Scheme, ".")
}

func (w *wso2) convertGrants(r *importRow, names, callbacks []string) {
	kept := []string{}
	for _, name := range names {
		if name == "device_code" {
			name = string(oauth.GrantDeviceCode)
			r.noteChange("the grant device_code is called %s", name)
		}
		switch public := r.body["token_endpoint_auth_method"] == string(oauth.AuthNone); {
		case name == string(oauth.GrantImplicit):
			r.noteChange("the grant implicit was left out: use authorization_code with PKCE (RFC 9700)")
		case !slices.Contains(grants.SupportedTypes(), oauth.GrantType(name)):
			r.noteChange("the grant %.64s was left out: it is not supported", name)
		case name == string(oauth.GrantAuthorizationCode) && len(callbacks) == 0:
			r.noteChange("the grant authorization_code was left out because there is no callback")
		case public && (name == string(oauth.GrantClientCredentials) || name == string(oauth.GrantCIBA)):
			r.noteChange("the grant %s was left out because the client has no secret", name)
		case !slices.Contains(kept, name):
			kept = append(kept, name)
			if name == string(oauth.GrantPassword) && !w.trusted {
				r.noteChange("the grant password gives scopes only to users who have consented to the client at a login page, unless it is imported with --skip-consent")
			}
		}
	}
	if len(kept) == 0 {
		r.markRefused("no grant type is left: %s", cmp.Or(strings.Join(r.Details, "; "), "it has none"))
	}
	r.body["grant_types"], r.body["redirect_uris"] = kept, callbacks
}

// readUsers converts the users in t and passes them to emit. It merges consecutive rows of a user, which hold
// one role each.
func (w *wso2) readUsers(t *table, emit func(*importRow)) {
	if t.err = t.requireColumns("UM_USER_NAME", "UM_USER_PASSWORD", "UM_SALT_VALUE"); t.err != nil {
		return
	}
	var last *importRow
	convertRows(t, "UM_TENANT_ID", func() *importRow { return w.convertUser(t) }, func(r *importRow) {
		if last != nil && r.Result == "" && last.Result == "" && r.Name == last.Name {
			for _, role := range r.roles {
				if !slices.Contains(last.roles, role) {
					last.roles = append(last.roles, role)
				}
			}
			for _, detail := range r.Details {
				last.noteChange("%s", detail)
			}
			return
		}
		if last != nil {
			emit(last)
		}
		last = r
	})
	if last != nil {
		emit(last)
	}
}

func (w *wso2) convertUser(t *table) *importRow {
	r := &importRow{Name: t.get("UM_USER_NAME")}
	r.body = map[string]any{"username": r.Name, "enabled": true, "must_change_password": t.getBool("UM_REQUIRE_CHANGE")}
	if t.getBool("ACCOUNT_LOCKED") || t.getBool("ACCOUNT_DISABLED") {
		r.body["enabled"] = false
		r.noteChange("the account is disabled, as it was locked or disabled")
	}
	for column, member := range map[string]string{
		"EMAIL": "email", "GIVEN_NAME": "given_name", "FAMILY_NAME": "family_name", "NAME": "name", "PHONE_NUMBER": "phone_number", "LOCALE": "locale",
	} {
		if value := t.get(column); value != "" {
			r.body[member] = value
		}
	}
	if hash, err := w.convertPassword(t.get("UM_USER_PASSWORD"), t.get("UM_SALT_VALUE")); err == nil {
		r.body["password_hash"] = hash
	} else {
		r.noteChange("the user has no password because %v: let them set one with 'keyraft user reset-password'", err)
	}
	switch role := t.get("UM_ROLE_NAME"); role {
	case "", "Internal/everyone":
	case "admin":
		r.noteChange("the role admin was left out: here it would make an administrator of this tenant")
	default:
		r.roles = []string{role}
	}
	return r
}

// convertPassword converts a WSO2 password hash to the PHC string format. text is the base64 hash or, in
// newer WSO2 versions, a JSON object with the hash and its algorithm. salt is used as is, without decoding.
func (w *wso2) convertPassword(text, salt string) (string, error) {
	kind := w.hash
	var told struct {
		Algorithm, Hash string
		Properties      map[string]string
	}
	if strings.HasPrefix(text, "{") && json.Unmarshal([]byte(text), &told) == nil {
		text, kind = told.Hash, strings.ToLower(strings.Replace(told.Algorithm, "-", "", 1))
		if kind == "pbkdf2" {
			prf := cmp.Or(told.Properties["pbkdf2.prf"], "PBKDF2WithHmacSHA256")
			kind = fmt.Sprintf("pbkdf2-%s$i=%s", strings.ToLower(strings.TrimPrefix(prf, "PBKDF2WithHmac")), cmp.Or(told.Properties["pbkdf2.iteration.count"], "10000"))
		}
	}
	hash, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(hash) == 0 {
		return "", fmt.Errorf("the stored value is not a base64 hash")
	}
	out := formatPHC(kind, []byte(salt), hash)
	if salt == "" {
		return "", fmt.Errorf("its hash has no salt, which is insecure")
	}
	if seal.CheckPasswordHash(out) != nil {
		return "", fmt.Errorf("its hash is not one of %s", strings.ReplaceAll(kind, "$", " "))
	}
	return out, nil
}
