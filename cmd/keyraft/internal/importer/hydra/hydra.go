// Package hydra imports the clients of Ory Hydra.
package hydra

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Export is an export of Ory Hydra.
type Export struct {
	clients []hydraClient
	partial bool              // the last page says that another one follows
	hashes  map[string]string // by client ID
	gaps    []importer.Gap    // of the files around the clients
}

// ReadExport reads the clients at path. secrets names a CSV file with the hashes of their secrets, or is empty.
func ReadExport(path, secrets string) (*Export, error) {
	text, err := usage.ReadJSONFile(path, importer.MaxExportFile)
	if err != nil {
		return nil, err
	}
	export, err := parseClients(text)
	if err != nil {
		return nil, usage.Errorf("%s: %v; see docs/guides/migrate/from-hydra.md for the command that exports the file", path, err)
	}
	if secrets != "" {
		if export.hashes, err = ReadHashes(secrets); err != nil {
			return nil, usage.Errorf("%s: %v", secrets, err)
		}
	}
	return export, nil
}

// hydraClient is a client in Hydra's admin API. Most of its fields have the names of RFC 7591.
type hydraClient struct{ importer.Members }

// harmlessMembers lists what a client can lose. The lifespans belong to grants that are reported themselves, and the
// secret and its algorithm stay unread only if the client authenticates in another way.
var harmlessMembers = importer.Harmless{
	"created_at", "updated_at", "registration_client_uri", "implicit_grant_*", "jwt_bearer_grant_*", "password_grant_*",
	"client_secret", "client_secret_expires_at=0", "token_endpoint_auth_signing_alg",
}

func (c hydraClient) getText(field string) string { return importer.Read[string](c.Members, field) }

func (c hydraClient) getList(field string) []string {
	list := []string{}
	for _, item := range importer.Read[[]string](c.Members, field) {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

// lifespan is a duration such as "1h30m".
type lifespan time.Duration

// UnmarshalText fails for a text that is no duration, so that the report names its member.
func (l *lifespan) UnmarshalText(text []byte) error {
	duration, err := time.ParseDuration(string(text))
	*l = lifespan(duration)
	return err
}

func (c hydraClient) getDuration(token, grant string) time.Duration {
	return time.Duration(importer.Read[lifespan](c.Members, grant+"_grant_"+token+"_token_lifespan"))
}

// getLifespan returns the shortest of the named lifespans in seconds, or 0 if none is set.
func (c hydraClient) getLifespan(token string, grants ...string) (seconds int64) {
	for _, grant := range grants {
		d := c.getDuration(token, grant)
		if d <= 0 {
			continue
		}
		if n := max(1, int64(d/time.Second)); seconds == 0 || n < seconds {
			seconds = n
		}
	}
	return seconds
}

// parseClients reads a sequence of JSON values. Each is a list of clients, a page of Hydra's command line, or
// one client.
func parseClients(text []byte) (*Export, error) {
	h := &Export{}
	for values := json.NewDecoder(bytes.NewReader(text)); ; {
		var value json.RawMessage
		if err := values.Decode(&value); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("it is not JSON: %w", err)
		}

		items := []json.RawMessage{value}
		var page importer.Members
		if json.Unmarshal(value, &page) != nil {
			_ = json.Unmarshal(bytes.Clone(value), &items) // anything but a list fails as a client below
		}
		h.partial = page.Text("is_last_page") == "false"
		if page["items"] != nil {
			items = importer.Read[[]json.RawMessage](page, "items")
			h.gaps = append(h.gaps, page.ListGaps("a page's member", importer.Harmless{"next_page_token"})...)
		}

		for _, item := range items {
			var client hydraClient
			if json.Unmarshal(item, &client) != nil || client.getText("client_id") == "" {
				return nil, fmt.Errorf("entry %d has no client_id", len(h.clients)+1)
			}
			h.clients = append(h.clients, client)
		}
	}

	if len(h.clients) == 0 {
		return nil, errors.New("it contains no clients")
	}
	return h, nil
}

// ReadHashes reads the hashes of client secrets from a dump of the table hydra_client.
func ReadHashes(path string) (map[string]string, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // only read

	t := importer.NewTable(f)
	if err := t.ReadHeader("id", "client_secret"); err != nil {
		return nil, err
	}

	hashes := map[string]string{}
	for t.Next() {
		id, hash := t.Get("ID"), t.Get("CLIENT_SECRET")
		if t.RowErr != nil {
			return nil, fmt.Errorf("line %d: %w", t.Line, t.RowErr)
		}
		if _, twice := hashes[id]; twice {
			return nil, fmt.Errorf("line %d repeats the client %.128q; export the clients of one network (nid) only", t.Line, id)
		}
		hashes[id] = hash
	}
	return hashes, t.Err
}

// Migrate imports the clients. It returns only errors that stop the import; the rest is in the report of m.
func (h *Export) Migrate(ctx context.Context, m *importer.Migration) error {
	scopes, err := m.ListRecords(ctx, importer.KindScope)
	if err != nil {
		return err
	}

	m.NoteServerGaps("Hydra", h.gaps)
	if h.partial {
		m.NoteServerGap("Hydra", "the file ends with a page that is not the last", "export the other pages with --page-token, and import them too")
	}
	if missing := h.listMissing(); len(missing) > 0 {
		m.NoteServerGap("Hydra", fmt.Sprintf("clients that are only in the file of secrets: %d, such as %.64q", len(missing), missing[0]), "export the other pages too, unless you have left these clients out on purpose")
	}
	m.NoteServerGap("Hydra", "an empty aud: a token without a requested audience gets the tenant's default audience, or else the issuer", importer.FixAudience)
	m.NoteServerGap("Hydra", importer.GapSubscriptions, importer.FixSubscriptions)
	m.NoteServerGap("Hydra", "tokens, consents, signing keys and older, rotated secrets", "clients get new tokens with their newest secret; let gateways accept both servers meanwhile")
	m.NoteServerGap("Hydra", "the global lifespans and token strategy, which are not in the export", "compare them with the tenant's settings")
	m.NoteServerGap("Hydra", "an empty scope: a request that names none gets all scopes of its client", "let applications name their scopes, or set their default_scopes")

	var rows []*importer.Row
	forUsers := false
	for _, c := range h.clients {
		r := h.convertClient(m, c, scopes)
		m.AnnounceName(importer.KindClient, r.Name)
		grants, _ := r.Body["grant_types"].([]string)
		forUsers = forUsers || slices.Contains(grants, string(oauth.GrantAuthorizationCode)) ||
			slices.Contains(grants, string(oauth.GrantDeviceCode))
		rows = append(rows, r)
	}
	if forUsers {
		m.NoteServerGap("Hydra", "users are not in Hydra, but behind your login application", "create the users, or connect their directory or identity provider")
		m.NoteServerGap("Hydra", "the rules of your consent application: here every user may get a scope that requires no role", "restrict scopes with 'keyraft scope update NAME --role ROLE' before users sign in")
	}

	newScopes := listNewScopes(rows, scopes)
	for _, r := range newScopes {
		m.AnnounceName(importer.KindScope, r.Name)
	}
	if err := m.ImportRows(ctx, importer.KindScope, newScopes); err != nil {
		return err
	}
	if err := m.ImportRows(ctx, importer.KindClient, rows); err != nil {
		return err
	}
	return m.NoteGone(ctx, "hydra", importer.KindClient)
}

// listNewScopes returns a row for each scope of the clients that the tenant lacks. Hydra has no records of scopes.
func listNewScopes(clients []*importer.Row, defined map[string]importer.NamedRecord) (rows []*importer.Row) {
	var names []string
	for _, r := range clients {
		if scope, _ := r.Body["scope"].(string); r.Result != importer.ResultRefused {
			names = append(names, strings.Fields(scope)...)
		}
	}
	for _, name := range importer.SortedSet(names) {
		if _, exists := defined[name]; !exists && !oauth.IsBuiltInScope(name) {
			rows = append(rows, &importer.Row{Name: name, Body: map[string]any{"name": name, "assigned_only": true}})
		}
	}
	return rows
}

// listMissing returns the sorted IDs that have a hash but no client. The admin API's pages do not say in their
// body that more follow, so this is the only sign of a forgotten page.
func (h *Export) listMissing() []string {
	missing := maps.Clone(h.hashes)
	for _, c := range h.clients {
		delete(missing, c.getText("client_id"))
	}
	return slices.Sorted(maps.Keys(missing))
}

// convertClient converts a client. scopes holds the scopes that the tenant defines.
func (h *Export) convertClient(m *importer.Migration, c hydraClient, scopes map[string]importer.NamedRecord) *importer.Row {
	method := cmp.Or(c.getText("token_endpoint_auth_method"), string(oauth.AuthSecretBasic))
	r := &importer.Row{Name: c.getText("client_id")}
	r.Body = map[string]any{
		"client_id": r.Name, "enabled": true, "token_endpoint_auth_method": method, "skip_consent": c.IsOn("skip_consent"),
	}

	textFields := []string{
		"client_name", "client_uri", "logo_uri", "policy_uri", "tos_uri", "jwks_uri", "sector_identifier_uri",
		"frontchannel_logout_uri", "backchannel_logout_uri",
	}
	for _, field := range textFields {
		r.SetTexts(map[string]string{field: c.getText(field)})
	}
	for _, field := range []string{"redirect_uris", "post_logout_redirect_uris", "request_uris", "contacts"} {
		r.Body[field] = c.getList(field)
	}
	for _, channel := range []string{"frontchannel_logout_", "backchannel_logout_"} {
		r.Body[channel+"session_required"] = c.IsOn(channel+"session_required") && c.getText(channel+"uri") != ""
	}

	for _, field := range []string{"userinfo_signed_response_alg", "request_object_signing_alg"} {
		if alg := c.getText(field); alg != "" && alg != "none" {
			r.Body[field] = alg
		}
	}
	if keys := importer.Read[map[string]any](c.Members, "jwks"); !importer.SameValue(keys["keys"], nil) { // Hydra writes {} for no keys
		r.Body["jwks"] = keys
	} else if c.getText("jwks_uri") == "" {
		// Hydra takes no request objects from a client without keys. Its command line still sets the algorithm.
		r.DropRequestObjects()
	}

	if c.getText("subject_type") == "pairwise" {
		r.NotePairwise()
	}
	if metadata := importer.Read[any](c.Members, "metadata"); c.getText("owner") != "" || !importer.SameValue(metadata, nil) {
		r.NoteGap("its owner and metadata are left out", "keep them elsewhere if you need them")
	}

	r.SetTexts(map[string]string{"access_token_format": c.getText("access_token_strategy")})
	if c.getText("access_token_strategy") == "jwt" { // as at Hydra, so that the APIs' libraries need no change
		r.Body["access_token_signed_response_alg"] = "RS256"
	}
	r.Body["resources"] = c.getList("audience")
	c.noteLostSettings(r)
	r.Body["allowed_origins"] = r.KeepOrigins(c.getList("allowed_cors_origins"))

	grants := convertGrants(r, c.getList("grant_types"), method)
	r.Body["grant_types"] = grants
	r.Body["scope"] = convertScope(r, c.getText("scope"), scopes)
	if slices.Contains(grants, string(oauth.GrantRefreshToken)) && slices.Contains(strings.Fields(c.getText("scope")), "offline") {
		r.NoteGap("the scope offline is called offline_access here", "let the application ask for offline_access")
	}

	r.SetLifetime("access_token_lifetime", c.getLifespan("access", "client_credentials"), importer.MaxAccessLifetime)
	r.SetLifetime("user_access_token_lifetime", c.getLifespan("access", userGrants...), importer.MaxAccessLifetime)
	r.SetLifetime("id_token_lifetime", c.getLifespan("id", userGrants...), importer.MaxAccessLifetime)
	r.SetLifetime("refresh_token_lifetime", c.getLifespan("refresh", userGrants...), importer.MaxRefreshLifetime)
	if slices.ContainsFunc(userGrants, func(g string) bool { return c.getDuration("refresh", g) < 0 }) {
		r.NoteGap("refresh tokens that never expire", "set the client's refresh_token_lifetime, and let the application handle their end")
	}

	switch oauth.AuthMethod(method) {
	case oauth.AuthSecretBasic, oauth.AuthSecretPost:
		h.convertSecret(m, r, c.getText("client_secret"))
		if ends := importer.Read[int64](c.Members, "client_secret_expires_at"); ends > 0 {
			r.Body["client_secret_expires_at"] = ends
		}
	case oauth.AuthPrivateKeyJWT:
		r.Body["token_endpoint_auth_signing_alg"] = cmp.Or(c.getText("token_endpoint_auth_signing_alg"), "RS256")
		r.Body["assertion_audience_token_endpoint"] = true // the audience that Hydra asks for
	case oauth.AuthNone:
	default:
		r.Refuse(fmt.Sprintf("it authenticates with %.64q", method), "register it by hand")
	}

	r.AccountFor(c.Members, "the member", harmlessMembers)
	return r
}

// noteLostSettings reports the settings that the import does not convert, or that mean less here.
func (c hydraClient) noteLostSettings(r *importer.Row) {
	if slices.ContainsFunc(c.getList("audience"), func(a string) bool { return strings.Contains(a, "://") }) {
		r.NoteGap("the paths below its audiences; only the exact values are allowed", "add each path that it asks for to the client's resources")
	}
	if slices.ContainsFunc(c.getList("response_types"), func(t string) bool { return t != "code" }) {
		r.NoteGap("its response types other than code", "change the application to response_type=code")
	}
	if c.IsOn("skip_logout_consent") {
		r.NoteGap("skip_logout_consent is left out", "let the application send id_token_hint when it signs a user out")
	}
	for _, token := range []string{"access", "id", "refresh"} {
		shortest := c.getLifespan(token, userGrants...)
		if slices.ContainsFunc(userGrants, func(grant string) bool { return c.getLifespan(token, grant) > shortest }) {
			r.NoteGap("its different lifespans of "+token+" tokens by grant; the shortest applies", "raise the client's lifetime if that is too short")
		}
	}
}

// userGrants lists the grants for users, as Hydra spells them in the names of lifespans.
var userGrants = []string{"authorization_code", "refresh_token", "device_authorization"}

// keyLength matches the key length that Hydra adds to the iterations of a PBKDF2 hash.
var keyLength = regexp.MustCompile(`^(\$pbkdf2-\w+\$i=\d+),l=\d+\$`)

// convertSecret sets a client's secret. secret is the field client_secret, which only the response to a client's
// creation has. The database's hash wins, because the secret may have changed since.
func (h *Export) convertSecret(m *importer.Migration, r *importer.Row, secret string) {
	hash := h.hashes[r.Name]
	if hash == "" && (strings.HasPrefix(secret, "$2") || strings.HasPrefix(secret, "$pbkdf2-") || strings.HasPrefix(secret, "$argon2")) {
		hash = secret // whoever has seen a hash must not get a secret from it
	}
	hash = keyLength.ReplaceAllString(hash, "${1}$$")

	switch err := seal.CheckSecretHash(hash); {
	case hash == "" && secret == "":
		m.DropSecret(r, "the export does not contain its secret", "pass the hashes from Hydra's database with --secrets")
	case hash == "":
		m.SetSecret(r, secret)
	case errors.Is(err, seal.ErrPasswordCost):
		m.DropSecret(r, "the hash of its secret takes too long to check", "lower the cost in Hydra and set the secret again")
	case err != nil:
		m.DropSecret(r, "the hash of its secret is neither bcrypt nor PBKDF2 with at least 1000 iterations", "set the secret again in Hydra")
	default:
		r.Body["client_secret_hash"] = hash
	}
}

func convertScope(r *importer.Row, scope string, defined map[string]importer.NamedRecord) string {
	var kept []string
	for _, name := range strings.Fields(scope) {
		switch {
		case name == "offline":
			kept = append(kept, "offline_access")
		case strings.HasPrefix(name, oauth.OwnScopes) || defined[name].HasOwnRules():
			r.NoteGap(fmt.Sprintf("the scope %.100s is left out, because it gives other rights here", name), "add it by hand if you intend that")
		case strings.Contains(name, "*") || !oauth.ValidScope(name):
			r.NoteGap(fmt.Sprintf("the scope %.100q is a pattern or no valid name", name), "add the exact scopes with 'keyraft client update ID --scope'")
		default:
			kept = append(kept, name)
		}
	}
	return cmp.Or(strings.Join(importer.SortedSet(kept), " "), "openid") // an empty list would allow all standard scopes
}

func convertGrants(r *importer.Row, names []string, method string) []string {
	if len(names) == 0 {
		return []string{string(oauth.GrantAuthorizationCode)}
	}
	return slices.DeleteFunc(names, func(name string) bool {
		switch grant := oauth.GrantType(name); {
		case grant == oauth.GrantAuthorizationCode, grant == oauth.GrantRefreshToken, grant == oauth.GrantDeviceCode,
			grant == oauth.GrantClientCredentials && method != string(oauth.AuthNone):
			return false
		case grant == oauth.GrantImplicit:
			r.NoteImplicit()
		case grant == oauth.GrantJWTBearer:
			r.NoteGap("the JWT bearer grant is left out, with Hydra's trust relationships", "add the issuer with 'keyraft trusted-issuer create', then add the grant")
		default:
			r.NoteGap(fmt.Sprintf("the grant %.64s is left out", name), "add it by hand if the client needs it and may use it")
		}
		return true
	})
}
