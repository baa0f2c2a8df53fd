package main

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

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
)

// maxExportFile limits the size of one JSON file of an export, in bytes.
const maxExportFile = 1 << 30

func newImportHydraCommand(c console, dial dialer) *cobra.Command {
	var flags migrationFlags
	var secrets string
	cmd := &cobra.Command{
		Use:   "hydra FILE",
		Short: "Import the clients of Ory Hydra, with their secrets",
		Long: `Import the clients of Ory Hydra. FILE holds the output of "hydra list clients --format json"
or of GET /admin/clients; several pages may follow each other. Hydra shows no secrets there,
so --secrets names a file with their hashes from its database. See docs/guides/migrate/from-hydra.md.

You can repeat the import at any time; existing clients are not changed. The report lists
what cannot come along and what to do about it. The exit code is 1 if a client differs from
the existing one or was refused.`,
		Example: "  keyraft import hydra clients.json --secrets secrets.csv --dry-run\n" +
			"  keyraft import hydra clients.json --new-secrets --tenant acme",
		Args: requireArgs("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := readLimited(args[0], maxExportFile)
			if err != nil {
				return err
			}
			from, err := parseHydraClients(text)
			if err != nil {
				return usageErrorf("%s: %v; see docs/guides/migrate/from-hydra.md for the command that exports the file", args[0], err)
			}
			if secrets != "" {
				if from.hashes, err = readHydraHashes(secrets); err != nil {
					return usageErrorf("%s: %v", secrets, err)
				}
			}
			return flags.run(cmd, c, dial, from.migrate)
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&secrets, "secrets", "", "CSV file with the columns id and client_secret of the table hydra_client")
	return cmd
}

// hydra is an export of Ory Hydra.
type hydra struct {
	clients []hydraClient
	partial bool              // the last page says that another one follows
	hashes  map[string]string // by client ID
}

// hydraClient is a client in Hydra's admin API. Most of its fields have the names of RFC 7591.
type hydraClient map[string]any

func (c hydraClient) getText(field string) string {
	text, _ := c[field].(string)
	return text
}

func (c hydraClient) getList(field string) []string {
	items, _ := c[field].([]any)
	list := []string{}
	for _, item := range items {
		if text, ok := item.(string); ok && !slices.Contains(list, text) {
			list = append(list, text)
		}
	}
	return list
}

// getLifespan returns the shortest of the named lifespans in seconds, or 0 if none is set.
func (c hydraClient) getLifespan(token string, grants ...string) (seconds int64) {
	for _, grant := range grants {
		d, err := time.ParseDuration(c.getText(grant + "_grant_" + token + "_token_lifespan"))
		if n := max(1, int64(d/time.Second)); err == nil && d > 0 && (seconds == 0 || n < seconds) {
			seconds = n
		}
	}
	return seconds
}

// parseHydraClients reads a sequence of JSON values. Each is a list of clients, a page of Hydra's command line, or
// one client.
func parseHydraClients(text []byte) (*hydra, error) {
	h := &hydra{}
	for values := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(text, []byte("\ufeff")))); ; {
		var value any
		if err := values.Decode(&value); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("it is not JSON: %w", err)
		}
		items, isList := value.([]any)
		object, _ := value.(map[string]any)
		h.partial = object["is_last_page"] == false
		if _, isPage := object["items"]; isPage {
			items, _ = object["items"].([]any)
		} else if !isList {
			items = []any{value}
		}
		for _, item := range items {
			client, _ := item.(map[string]any)
			if hydraClient(client).getText("client_id") == "" {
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

// readHydraHashes reads the hashes of client secrets from a dump of the table hydra_client.
func readHydraHashes(path string) (map[string]string, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // only read
	t, err := readTable(f)
	if err != nil {
		return nil, err
	}
	if t.requireColumns("ID", "CLIENT_SECRET") != nil {
		return nil, errors.New("it needs the columns id and client_secret; see docs/guides/migrate/from-hydra.md for the statement that exports the file")
	}
	hashes := map[string]string{}
	for t.next() {
		if t.bad != nil {
			return nil, fmt.Errorf("line %d: %w", t.line, t.bad)
		}
		if _, twice := hashes[t.get("ID")]; twice {
			return nil, fmt.Errorf("line %d repeats the client %.128q; export the clients of one network (nid) only", t.line, t.get("ID"))
		}
		hashes[t.get("ID")] = t.get("CLIENT_SECRET")
	}
	return hashes, t.err
}

func (h *hydra) migrate(ctx context.Context, m *migration) error {
	scopes, err := m.listRecords(ctx, kindScope)
	if err != nil {
		return err
	}
	if h.partial {
		m.noteServerGap("Hydra", "the file ends with a page that is not the last", "export the other pages with --page-token, and import them too")
	}
	if missing := h.listMissing(); len(missing) > 0 {
		m.noteServerGap("Hydra", fmt.Sprintf("clients that are only in the file of secrets: %d, such as %.64q", len(missing), missing[0]), "export the other pages too, unless you have left these clients out on purpose")
	}
	m.noteServerGap("Hydra", "an empty aud: a token without a requested audience gets the tenant's default audience, or else the issuer", fixAudience)
	m.noteServerGap("Hydra", "tokens, consents, signing keys and older, rotated secrets", "clients get new tokens with their newest secret; let gateways accept both servers meanwhile")
	m.noteServerGap("Hydra", "the global lifespans and token strategy, which are not in the export", "compare them with the tenant's settings")
	var rows []*importRow
	forUsers := false
	for _, c := range h.clients {
		r := h.convertClient(m, c, scopes)
		grants, _ := r.body["grant_types"].([]string)
		forUsers = forUsers || slices.Contains(grants, string(oauth.GrantAuthorizationCode)) || slices.Contains(grants, string(oauth.GrantDeviceCode))
		rows = append(rows, r)
	}
	if forUsers {
		m.noteServerGap("Hydra", "users are not in Hydra, but behind your login application", "create the users, or connect their directory or identity provider")
		m.noteServerGap("Hydra", "the rules of your consent application: here every user may get a scope that requires no role", "restrict scopes with 'keyraft scope update NAME --role ROLE' before users sign in")
	}
	if err := m.importRows(ctx, kindScope, listNewScopes(rows, scopes)); err != nil {
		return err
	}
	return m.importRows(ctx, kindClient, rows)
}

// listNewScopes returns a row for each scope of the clients that the tenant lacks. Hydra has no records of scopes.
func listNewScopes(clients []*importRow, defined map[string]namedRecord) (rows []*importRow) {
	var names []string
	for _, r := range clients {
		if scope, _ := r.body["scope"].(string); r.Result != resultRefused {
			names = append(names, strings.Fields(scope)...)
		}
	}
	for _, name := range sortedSet(names) {
		if _, exists := defined[name]; !exists && !oauth.IsBuiltInScope(name) {
			rows = append(rows, &importRow{Name: name, body: map[string]any{"name": name, "assigned_only": true}})
		}
	}
	return rows
}

// listMissing returns the sorted IDs that have a hash but no client. The admin API's pages do not say in their
// body that more follow, so this is the only sign of a forgotten page.
func (h *hydra) listMissing() []string {
	missing := maps.Clone(h.hashes)
	for _, c := range h.clients {
		delete(missing, c.getText("client_id"))
	}
	return slices.Sorted(maps.Keys(missing))
}

// convertClient converts a client. scopes holds the scopes that the tenant defines.
func (h *hydra) convertClient(m *migration, c hydraClient, scopes map[string]namedRecord) *importRow {
	method := cmp.Or(c.getText("token_endpoint_auth_method"), string(oauth.AuthSecretBasic))
	r := &importRow{Name: c.getText("client_id")}
	r.body = map[string]any{"client_id": r.Name, "enabled": true, "token_endpoint_auth_method": method, "skip_consent": c["skip_consent"] == true}
	for _, field := range []string{"client_name", "client_uri", "logo_uri", "policy_uri", "tos_uri", "jwks_uri", "sector_identifier_uri", "frontchannel_logout_uri", "backchannel_logout_uri"} {
		r.setTexts(map[string]string{field: c.getText(field)})
	}
	for _, field := range []string{"redirect_uris", "post_logout_redirect_uris", "request_uris", "contacts"} {
		r.body[field] = c.getList(field)
	}
	for _, channel := range []string{"frontchannel_logout_", "backchannel_logout_"} {
		r.body[channel+"session_required"] = c[channel+"session_required"] == true && c.getText(channel+"uri") != ""
	}
	for _, field := range []string{"userinfo_signed_response_alg", "request_object_signing_alg"} {
		if alg := c.getText(field); alg != "" && alg != "none" {
			r.body[field] = alg
		}
	}
	if keys, _ := c["jwks"].(map[string]any); !sameValue(keys["keys"], nil) { // Hydra writes {} for no keys
		r.body["jwks"] = keys
	} else if c.getText("jwks_uri") == "" {
		// Hydra takes no request objects from a client without keys. Its command line still sets the algorithm.
		r.dropRequestObjects()
	}
	if c.getText("subject_type") == "pairwise" {
		r.notePairwise()
	}
	if !sameValue(c["metadata"], nil) && !sameValue(c["metadata"], struct{}{}) || c.getText("owner") != "" {
		r.noteGap("its owner and metadata are left out", "keep them elsewhere if you need them")
	}
	r.setTexts(map[string]string{"access_token_format": c.getText("access_token_strategy")})
	if c.getText("access_token_strategy") == "jwt" { // as at Hydra, so that the APIs' libraries need no change
		r.body["access_token_signed_response_alg"] = "RS256"
	}
	r.body["resources"] = c.getList("audience")
	c.noteLostSettings(r)
	r.body["allowed_origins"] = r.keepOrigins(c.getList("allowed_cors_origins"))
	grants := convertHydraGrants(r, c.getList("grant_types"), method)
	r.body["grant_types"] = grants
	r.body["scope"] = convertHydraScope(r, c.getText("scope"), scopes)
	if slices.Contains(grants, string(oauth.GrantRefreshToken)) && slices.Contains(strings.Fields(c.getText("scope")), "offline") {
		r.noteGap("the scope offline is called offline_access here", "let the application ask for offline_access")
	}
	r.setLifetime("access_token_lifetime", c.getLifespan("access", "client_credentials"), maxAccessLifetime)
	r.setLifetime("user_access_token_lifetime", c.getLifespan("access", hydraUserGrants...), maxAccessLifetime)
	r.setLifetime("id_token_lifetime", c.getLifespan("id", hydraUserGrants...), maxAccessLifetime)
	r.setLifetime("refresh_token_lifetime", c.getLifespan("refresh", hydraUserGrants...), maxRefreshLifetime)
	if slices.ContainsFunc(hydraUserGrants, func(g string) bool { return strings.HasPrefix(c.getText(g+"_grant_refresh_token_lifespan"), "-") }) {
		r.noteGap("refresh tokens that never expire", "set the client's refresh_token_lifetime, and let the application handle their end")
	}
	switch oauth.AuthMethod(method) {
	case oauth.AuthSecretBasic, oauth.AuthSecretPost:
		h.convertSecret(m, r, c.getText("client_secret"))
	case oauth.AuthPrivateKeyJWT:
		r.body["token_endpoint_auth_signing_alg"] = cmp.Or(c.getText("token_endpoint_auth_signing_alg"), "RS256")
		r.body["assertion_audience_token_endpoint"] = true // the audience that Hydra asks for
	case oauth.AuthNone:
	default:
		r.refuse(fmt.Sprintf("it authenticates with %.64q", method), "register it by hand")
	}
	return r
}

// noteLostSettings reports the settings that the import does not convert, or that mean less here.
func (c hydraClient) noteLostSettings(r *importRow) {
	if slices.ContainsFunc(c.getList("audience"), func(a string) bool { return strings.Contains(a, "://") }) {
		r.noteGap("the paths below its audiences; only the exact values are allowed", "add each path that it asks for to the client's resources")
	}
	if slices.ContainsFunc(c.getList("response_types"), func(t string) bool { return t != "code" }) {
		r.noteGap("its response types other than code", "change the application to response_type=code")
	}
	if c["skip_logout_consent"] == true {
		r.noteGap("skip_logout_consent is left out", "let the application send id_token_hint when it signs a user out")
	}
	for _, token := range []string{"access", "id", "refresh"} {
		shortest := c.getLifespan(token, hydraUserGrants...)
		if slices.ContainsFunc(hydraUserGrants, func(grant string) bool { return c.getLifespan(token, grant) > shortest }) {
			r.noteGap("its different lifespans of "+token+" tokens by grant; the shortest applies", "raise the client's lifetime if that is too short")
		}
	}
}

// hydraUserGrants lists the grants for users, as Hydra spells them in the names of lifespans.
var hydraUserGrants = []string{"authorization_code", "refresh_token", "device_authorization"}

// hydraKeyLength matches the key length that Hydra adds to the iterations of a PBKDF2 hash.
var hydraKeyLength = regexp.MustCompile(`^(\$pbkdf2-\w+\$i=\d+),l=\d+\$`)

// convertSecret sets a client's secret. given is the field client_secret, which only the response to a client's
// creation has. The database's hash wins, because the secret may have changed since.
func (h *hydra) convertSecret(m *migration, r *importRow, given string) {
	hash := h.hashes[r.Name]
	if hash == "" && (strings.HasPrefix(given, "$2") || strings.HasPrefix(given, "$pbkdf2-") || strings.HasPrefix(given, "$argon2")) {
		hash = given // whoever has seen a hash must not get a secret from it
	}
	hash = hydraKeyLength.ReplaceAllString(hash, "${1}$$")
	switch err := seal.CheckSecretHash(hash); {
	case hash == "" && given == "":
		m.dropSecret(r, "the export does not contain its secret", "pass the hashes from Hydra's database with --secrets")
	case hash == "":
		m.setSecret(r, given)
	case errors.Is(err, seal.ErrPasswordCost):
		m.dropSecret(r, "the hash of its secret takes too long to check", "lower the cost in Hydra and set the secret again")
	case err != nil:
		m.dropSecret(r, "the hash of its secret is neither bcrypt nor PBKDF2 with at least 1000 iterations", "set the secret again in Hydra")
	default:
		r.body["client_secret_hash"] = hash
	}
}

func convertHydraScope(r *importRow, scope string, defined map[string]namedRecord) string {
	var kept []string
	for _, name := range strings.Fields(scope) {
		switch {
		case name == "offline":
			kept = append(kept, "offline_access")
		case strings.HasPrefix(name, oauth.OwnScopes) || len(defined[name].Includes) > 0:
			r.noteGap(fmt.Sprintf("the scope %.100s is left out, because it gives other rights here", name), "add it by hand if you intend that")
		case strings.Contains(name, "*") || !oauth.ValidScope(name):
			r.noteGap(fmt.Sprintf("the scope %.100q is a pattern or no valid name", name), "add the exact scopes with 'keyraft client update ID --scope'")
		default:
			kept = append(kept, name)
		}
	}
	return cmp.Or(strings.Join(sortedSet(kept), " "), "openid") // an empty list would allow all standard scopes
}

func convertHydraGrants(r *importRow, names []string, method string) []string {
	if len(names) == 0 {
		return []string{string(oauth.GrantAuthorizationCode)}
	}
	return slices.DeleteFunc(names, func(name string) bool {
		switch grant := oauth.GrantType(name); {
		case grant == oauth.GrantAuthorizationCode, grant == oauth.GrantRefreshToken, grant == oauth.GrantDeviceCode,
			grant == oauth.GrantClientCredentials && method != string(oauth.AuthNone):
			return false
		case grant == oauth.GrantImplicit:
			r.noteImplicit()
		case grant == oauth.GrantJWTBearer:
			r.noteGap("the JWT bearer grant is left out, with Hydra's trust relationships", "add the issuer with 'keyraft trusted-issuer create', then add the grant")
		default:
			r.noteGap(fmt.Sprintf("the grant %.64s is left out", name), "add it by hand if the client needs it and may use it")
		}
		return true
	})
}
