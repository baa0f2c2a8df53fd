// Package wso2 imports users, clients, applications and subscriptions from the database of a WSO2 product, and APIs from apictl.
package wso2

import (
	"cmp"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Converter converts rows of WSO2 database tables to Keyraft clients and users. It reads secrets and password
// hashes in the formats of these WSO2 Java classes: HashingPersistenceProcessor
// (identity-inbound-auth-oauth), PasswordHashProcessor (carbon-kernel) and PBKDF2HashProvider.
type Converter struct {
	Scope       string // the scopes that the clients may request
	Hash        string // password hash format: the part of a PHC string before the salt
	SkipConsent bool   // no client needs consent
	// TenantScopes holds the scopes that are registered here, by name.
	TenantScopes map[string]importer.NamedRecord

	isKey           func(client string) bool // whether it becomes the key of an application; nil: none does
	usersAreGrouped bool                     // the rows of each user stand together
}

// HarmlessColumns returns the columns of WSO2's tables that only serve its own bookkeeping.
func HarmlessColumns() importer.Harmless { return importer.Harmless{"ID", "UM_ID", "UM_CHANGED_TIME"} }

// defaultRefreshLifetime is the lifetime of refresh tokens that WSO2 servers come with, in seconds. Ours is longer.
const defaultRefreshLifetime = 86_400

// Check verifies that the server supports the format given by --password-hash.
func (w *Converter) Check() error {
	w.Hash = strings.ReplaceAll(w.Hash, ",", "$")
	size := sha256.Size
	if strings.Contains(w.Hash, "sha512") {
		size = sha512.Size
	}
	if seal.CheckPasswordHash(importer.FormatPHC(w.Hash, make([]byte, 24), make([]byte, size))) != nil {
		return usage.Errorf("--password-hash must be sha256, sha512, pbkdf2-sha256,i=ITERATIONS or pbkdf2-sha512,i=ITERATIONS, with 1000 to 1500000 iterations; users with other hashes need new passwords")
	}
	return nil
}

// convertRows calls convert to convert each row of the import table t, and passes the result to emit. A row is
// marked as rejected if it is unreadable or its tenantColumn differs from that of the first readable row.
func convertRows(t *importer.Table, tenantColumn string, convert func() *importer.Row, emit func(*importer.Row)) {
	tenant, first := "", true
	for t.Next() {
		r := &importer.Row{}
		if t.RowErr == nil || errors.Is(t.RowErr, importer.ErrNotText) { // the name may be readable
			r = convert()
		}
		if t.RowErr != nil { // also for one of its cells
			r = &importer.Row{Line: t.Line, Name: strings.ToValidUTF8(r.Name, "?")}
			r.MarkRefused("the row can't be read: %v", t.RowErr)
			emit(r)
			continue
		}

		rowTenant := t.GetDigits(tenantColumn)
		if first {
			tenant, first = rowTenant, false
		}
		if rowTenant != tenant {
			r.MarkRefused("it belongs to the tenant %.32q, but the first row belongs to %.32q: use one file for each tenant", rowTenant, tenant)
		}
		r.Line = t.Line
		emit(r)
	}
}

// ReadClients converts the WSO2 applications in t to clients and passes them to emit.
func (w *Converter) ReadClients(t *importer.Table, emit func(*importer.Row)) {
	if t.Err = t.ReadHeader("CONSUMER_KEY", "CONSUMER_SECRET", "GRANT_TYPES", "CALLBACK_URL"); t.Err == nil {
		convertRows(t, "TENANT_ID", func() *importer.Row { return w.convertClient(t) }, emit)
	}
}

func (w *Converter) convertClient(t *importer.Table) *importer.Row {
	r := &importer.Row{Name: t.Get("CONSUMER_KEY")}
	r.Body = map[string]any{
		"client_id": r.Name, "client_name": cmp.Or(t.Get("APP_NAME"), r.Name), "enabled": true,
		"token_endpoint_auth_method": string(oauth.AuthSecretBasic), "require_pkce": t.GetBool("PKCE_MANDATORY"), "skip_consent": w.SkipConsent,
	}
	if state := t.GetKeyword("APP_STATE"); state != "" && state != "ACTIVE" {
		r.Body["enabled"] = false
		r.NoteChange("it is disabled because its state is %.32s", state)
	}
	if t.GetBool("PKCE_SUPPORT_PLAIN") {
		r.Body["pkce_plain_allowed"] = true
		r.NoteChange("a plain code_challenge is accepted only while the tenant's wso2_compatibility is on")
	}

	switch t.GetKeyword("TOKEN_TYPE") {
	case "":
	case "JWT":
		r.Body["access_token_format"] = "jwt"
	default:
		r.Body["access_token_format"] = "opaque"
	}

	w.convertLifetime(r, t.GetNumber("APP_ACCESS_TOKEN_EXPIRE_TIME"), "access_token_lifetime", importer.MaxAccessLifetime)
	w.convertLifetime(r, t.GetNumber("USER_ACCESS_TOKEN_EXPIRE_TIME"), "user_access_token_lifetime", importer.MaxAccessLifetime)
	w.convertLifetime(r, t.GetNumber("REFRESH_TOKEN_EXPIRE_TIME"), "refresh_token_lifetime", importer.MaxRefreshLifetime)
	w.convertLifetime(r, t.GetNumber("ID_TOKEN_EXPIRE_TIME"), "id_token_lifetime", importer.MaxAccessLifetime)

	w.convertAuthMethod(r, t)
	if r.Result == "" {
		w.convertGrants(r, strings.Fields(strings.ToLower(t.Get("GRANT_TYPES"))), w.convertCallbacks(r, t.Get("CALLBACK_URL")))
	}

	kept, _ := r.Body["grant_types"].([]string)
	if w.Scope != "" && r.Result == "" {
		r.Body["scope"] = w.convertScope(r, slices.Contains(kept, string(oauth.GrantClientCredentials)))
	}
	if r.Body["access_token_format"] == "opaque" && slices.Contains(kept, string(oauth.GrantClientCredentials)) {
		r.Body["token_reuse"] = true // WSO2 returns the active token, so such clients may ask at every call
	}
	if r.Body["refresh_token_lifetime"] == nil && t.GetNumber("REFRESH_TOKEN_EXPIRE_TIME") >= 0 &&
		slices.Contains(kept, string(oauth.GrantRefreshToken)) {
		r.Body["refresh_token_lifetime"] = defaultRefreshLifetime
		r.NoteChange("refresh_token_lifetime: the file has none, so it is WSO2's default of one day")
	}

	if strings.Contains(t.Get("OAUTH_VERSION"), "1.0") {
		r.MarkRefused("it is an application of OAuth 1.0a")
	}
	return r
}

// convertScope returns the scopes that a client may request. With client_credentials, WSO2 checks the roles of the
// application's owner, whom the file does not name, and this server checks none. So a client that acts for itself keeps
// only the scopes that are known to require no role.
func (w *Converter) convertScope(r *importer.Row, forItself bool) string {
	var kept []string
	for _, name := range strings.Fields(w.Scope) {
		_, isRegistered := w.TenantScopes[name]
		switch {
		case w.isKey != nil && w.isKey(r.Name) && !oauth.IsStandardScope(name): // it would lose those of its subscriptions
		case !forItself, policy.NeedsUser(name):
			kept = append(kept, name)
		case w.needsRole(name, map[string]bool{}):
			r.NoteChange("the scope %s was left out, because client_credentials would give it without its role: "+
				"add it with 'keyraft client update' if the application's owner has the role", name)
		case !isRegistered && !oauth.IsStandardScope(name):
			r.NoteChange("the scope %s was left out, because it is not registered and may need a role: "+
				"run 'keyraft scope create' before the import, or add it with 'keyraft client update'", name)
		default:
			kept = append(kept, name)
		}
	}
	return cmp.Or(strings.Join(kept, " "), "openid") // an empty list would allow all standard scopes
}

// needsRole reports whether a scope, or one that it includes, is only for those with a role. seen holds the scopes visited so far.
func (w *Converter) needsRole(name string, seen map[string]bool) bool {
	if seen[name] {
		return false
	}
	seen[name] = true
	scope := w.TenantScopes[name]
	return len(scope.Roles) > 0 || strings.HasPrefix(name, oauth.OwnScopes) ||
		slices.ContainsFunc(scope.Includes, func(included string) bool { return w.needsRole(included, seen) })
}

// convertLifetime caps a lifetime of n seconds at limit, and stores it in the field of r that member names. Zero and negative
// values leave the field unset, so the tenant's default applies.
func (w *Converter) convertLifetime(r *importer.Row, n int64, member string, limit int64) {
	switch {
	case n == 0:
	case n < 0:
		r.NoteChange("%s: an unlimited lifetime is not supported; the tenant's default applies", member)
	case n > limit:
		r.NoteChange("%s: %d seconds in place of %d", member, limit, n)
		r.Body[member] = limit
	default:
		r.Body[member] = n
	}
}

// convertAuthMethod sets an imported client's authentication method and secret from the current WSO2 row.
// WSO2's default accepts the secret both in the Basic header and in the form body.
func (w *Converter) convertAuthMethod(r *importer.Row, t *importer.Table) {
	method, secret := strings.ToLower(t.Get("TOKEN_ENDPOINT_AUTH_METHOD")), t.Get("CONSUMER_SECRET")
	if t.GetBool("BYPASS_CLIENT_CREDENTIALS") {
		r.Body["token_endpoint_auth_method"] = string(oauth.AuthNone)
		return
	}

	switch oauth.AuthMethod(method) {
	case "":
		r.AllowSecretAnywhere()
	case oauth.AuthSecretBasic, oauth.AuthSecretPost, oauth.AuthSecretJWT:
		r.Body["token_endpoint_auth_method"] = method
	default:
		r.MarkRefused("it authenticates with %.64s, which requires its keys or certificates: register it by hand", method)
		return
	}

	var hashed struct{ Algorithm, Hash string }
	switch {
	case secret == "":
		r.MarkRefused("it has no secret")
	case json.Unmarshal([]byte(secret), &hashed) == nil && hashed.Hash != "":
		if hashed.Algorithm != "SHA-256" {
			r.MarkRefused("its secret is hashed with %.32s, but only SHA-256 can be imported: give it a new secret", hashed.Algorithm)
		}
		r.Body["client_secret_sha256"] = hashed.Hash
	case len(secret) > 128:
		r.MarkRefused("its secret is encrypted with a key of WSO2's: export it in clear text or as a hash, or give it a new one")
	default:
		r.Body["client_secret"] = secret
	}
}

// convertCallbacks converts a WSO2 callback to exact redirect URIs. It accepts a single URL or a list written
// as regexp=(one|other), and skips other patterns.
func (w *Converter) convertCallbacks(r *importer.Row, text string) []string {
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
			r.NoteChange("the callback %.200q is a pattern, and was left out: only exact URLs are supported", address)
		case !importer.IsSafeCallback(address) && !importer.NeedsAllowedScheme(address):
			r.NoteChange("the callback %.200q was left out: it must use https, http on a loopback host, or the scheme of an app", address)
		case !slices.Contains(kept, address):
			kept = append(kept, address)
			if importer.NeedsAllowedScheme(address) {
				r.NoteChange("the callback %.200q comes along only if its scheme is in the tenant's redirect_schemes", address)
			}
		}
	}

	if pattern && len(kept) > 0 {
		r.NoteChange("the callback pattern was replaced by %d exact URLs", len(kept))
	}
	return kept
}

func (w *Converter) convertGrants(r *importer.Row, names, callbacks []string) {
	kept := []string{}
	for _, name := range names {
		if name == "device_code" {
			name = string(oauth.GrantDeviceCode)
			r.NoteChange("the grant device_code is called %s", name)
		}
		switch public := r.Body["token_endpoint_auth_method"] == string(oauth.AuthNone); {
		case name == string(oauth.GrantImplicit):
			r.NoteChange("the grant implicit was left out: use authorization_code with PKCE (RFC 9700)")
		case !slices.Contains(grants.SupportedTypes(), oauth.GrantType(name)):
			r.NoteChange("the grant %.64s was left out: it is not supported", name)
		case name == string(oauth.GrantAuthorizationCode) && len(callbacks) == 0:
			r.NoteChange("the grant authorization_code was left out because there is no callback")
		case public && (name == string(oauth.GrantClientCredentials) || name == string(oauth.GrantCIBA)):
			r.NoteChange("the grant %s was left out because the client has no secret", name)
		case !slices.Contains(kept, name):
			kept = append(kept, name)
			if clients.NeedsEarlierConsent(name) && !w.SkipConsent {
				r.NoteChange("the grant %s gives scopes only to users who have consented to the client at a login page, unless it is imported with --skip-consent", name)
			}
		}
	}

	if len(kept) == 0 {
		r.MarkRefused("no grant type is left: %s", cmp.Or(strings.Join(r.Details, "; "), "it has none"))
	}
	r.Body["grant_types"] = kept
	r.Body["redirect_uris"] = callbacks
}

var errNoLocks = usage.Errorf("it does not say which accounts are locked, so they would arrive enabled. Add these lines to the query's columns:\n%s\n%s",
	lockColumn("accountLocked", "ACCOUNT_LOCKED"), lockColumn("accountDisabled", "ACCOUNT_DISABLED"))

func lockColumn(claim, column string) string {
	return "  (SELECT MAX(I.DATA_VALUE) FROM IDN_IDENTITY_USER_DATA I WHERE I.TENANT_ID = U.UM_TENANT_ID AND LOWER(I.USER_NAME) = " +
		"LOWER(U.UM_USER_NAME) AND I.DATA_KEY = 'http://wso2.org/claims/identity/" + claim + "') AS " + column + ","
}

// ReadUsers converts the users in t and passes them to emit. It merges the rows of a user, which hold one role each. Unless these
// are known to stand together, it holds all users back until the end of the file.
func (w *Converter) ReadUsers(t *importer.Table, emit func(*importer.Row)) {
	if t.Err = readUserHeader(t); t.Err != nil {
		return
	}
	if !t.HasColumn("ACCOUNT_LOCKED") && !t.HasColumn("ACCOUNT_DISABLED") {
		t.Err = errNoLocks
		return
	}

	held := heldUsers{byName: map[string][]*importer.Row{}}
	convertRows(t, "UM_TENANT_ID", func() *importer.Row { return w.convertUser(t) }, func(r *importer.Row) {
		if w.usersAreGrouped && held.byName[r.Name] == nil {
			held.release(emit)
		}
		held.add(r)
	})
	held.release(emit)
}

func (w *Converter) convertUser(t *importer.Table) *importer.Row {
	r := &importer.Row{Name: t.Get("UM_USER_NAME")}
	r.Body = map[string]any{"username": r.Name, "enabled": true, "must_change_password": t.GetBool("UM_REQUIRE_CHANGE")}
	if locked, disabled := t.GetBool("ACCOUNT_LOCKED"), t.GetBool("ACCOUNT_DISABLED"); locked || disabled {
		r.Body["enabled"] = false
		r.NoteChange("the account is disabled, as it was locked or disabled")
	}

	for column, member := range map[string]string{
		"EMAIL": "email", "GIVEN_NAME": "given_name", "FAMILY_NAME": "family_name", "NAME": "name",
		"PHONE_NUMBER": "phone_number", "LOCALE": "locale",
	} {
		if value := t.Get(column); value != "" {
			r.Body[member] = value
		}
	}

	if hash, err := w.convertPassword(t.Get("UM_USER_PASSWORD"), t.Get("UM_SALT_VALUE")); err == nil {
		r.Body["password_hash"] = hash
	} else {
		r.NoteChange("the user has no password because %v: let them set one with 'keyraft user reset-password'", err)
	}

	switch role := t.Get("UM_ROLE_NAME"); role {
	case "", "Internal/everyone":
	case "admin":
		r.NoteChange("the role admin was left out: here it would make an administrator of this tenant")
	default:
		r.Roles = []string{role}
	}
	return r
}

// convertPassword converts a WSO2 password hash to the PHC string format. text is the base64 hash or, in
// newer WSO2 versions, a JSON object with the hash and its algorithm. salt is used as is, without decoding.
func (w *Converter) convertPassword(text, salt string) (string, error) {
	kind := w.Hash
	var storedHash struct {
		Algorithm, Hash string
		Properties      map[string]string
	}
	if strings.HasPrefix(text, "{") && json.Unmarshal([]byte(text), &storedHash) == nil {
		text, kind = storedHash.Hash, strings.ToLower(strings.Replace(storedHash.Algorithm, "-", "", 1))
		if kind == "pbkdf2" {
			prf := cmp.Or(storedHash.Properties["pbkdf2.prf"], "PBKDF2WithHmacSHA256")
			iterations := cmp.Or(storedHash.Properties["pbkdf2.iteration.count"], "10000")
			kind = fmt.Sprintf("pbkdf2-%s$i=%s", strings.ToLower(strings.TrimPrefix(prf, "PBKDF2WithHmac")), iterations)
		}
	}
	hash, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(hash) == 0 {
		return "", fmt.Errorf("the stored value is not a base64 hash")
	}
	out := importer.FormatPHC(kind, []byte(salt), hash)
	if salt == "" {
		return "", fmt.Errorf("its hash has no salt, which is insecure")
	}
	if seal.CheckPasswordHash(out) != nil {
		return "", fmt.Errorf("its hash is not one of %s", strings.ReplaceAll(kind, "$", " "))
	}
	return out, nil
}
