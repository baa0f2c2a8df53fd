package importer

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/sdk/admin"
)

// Lengths of a client secret that the server accepts.
const (
	minImportedSecret = 20
	maxImportedSecret = 128
)

const (
	// minHashedSecret is the least length of a secret that is imported as a slow hash.
	minHashedSecret = 8
	// slowHashRounds is a compromise: a client with a short secret waits for this hash in every request.
	slowHashRounds = 100_000
)

// Maximum token lifetimes that the server accepts, in seconds.
const (
	MaxAccessLifetime  = 30 * 86_400
	MaxRefreshLifetime = 3650 * 86_400
)

// HashSlowly returns a PBKDF2 hash of a password or a short secret, as a PHC string.
func HashSlowly(text string) (string, error) {
	salt := []byte(rand.Text())
	hash, err := pbkdf2.Key(sha256.New, text, salt, slowHashRounds, sha256.Size)
	if err != nil {
		return "", fmt.Errorf("it cannot be hashed: %w", err)
	}
	return FormatPHC(fmt.Sprintf("pbkdf2-sha256$i=%d", slowHashRounds), salt, hash), nil
}

// setSlowSecret gives a client a slow hash of its secret. It reports false if the client cannot work with a hash.
func (r *Row) setSlowSecret(secret string) bool {
	hash, err := HashSlowly(secret)
	if err != nil || r.Body["token_endpoint_auth_method"] == string(oauth.AuthSecretJWT) {
		return false
	}
	r.Body["client_secret_hash"] = hash
	return true
}

// setShortSecret gives a client a secret that is too short for the server's fast hash.
func (m *Migration) setShortSecret(r *Row, secret string) {
	if len(secret) >= minHashedSecret && r.setSlowSecret(secret) {
		r.NoteGap("its secret has fewer than 20 characters, so each request needs a slow hash", "run 'keyraft client rotate-secret ID' soon")
		return
	}
	m.DropSecret(r, "its secret is too short, and so too easy to guess", "give it a secret of at least 20 characters at the old server")
}

// SetSecret gives an imported client its secret in clear text, if the text is a usable secret.
func (m *Migration) SetSecret(r *Row, secret string) {
	switch {
	case secret == "":
		m.DropSecret(r, "the export does not contain its secret", "export it with its secret")
	case IsMasked(secret):
		m.DropSecret(r, "the export contains a mask or a placeholder in place of its secret", "make an export that has the secrets")
	case len(secret) < minImportedSecret:
		m.setShortSecret(r, secret)
	case len(secret) > maxImportedSecret || strings.ContainsFunc(secret, unicode.IsControl):
		m.DropSecret(r, "its secret has more than 128 bytes, or control characters", "give it a new secret at the old server")
	case strings.ContainsFunc(secret, func(c rune) bool { return c == ' ' || c > '~' }):
		if !r.setSlowSecret(secret) { // the server takes such a secret only as a hash
			m.DropSecret(r, "its secret is not visible ASCII", "give it a new secret at the old server")
		}
	default:
		r.Body["client_secret"] = secret
	}
}

// IsMasked reports whether a text stands for a secret that is kept elsewhere, such as ********** or ${vault.shop}.
func IsMasked(secret string) bool {
	return secret != "" && strings.Trim(secret, "*") == "" || strings.Contains(secret, "${")
}

// DropSecret handles a client whose secret cannot come along. Without --new-secrets it refuses the client, so
// that a later run with a better export can still bring the secret.
func (m *Migration) DropSecret(r *Row, why, fix string) {
	if m.newSecrets {
		r.NoteGap(why, "run 'keyraft client rotate-secret ID', and give the application the new secret")
		return
	}
	r.Refuse(why, fix+", or import with --new-secrets")
}

// SetLifetime stores a lifetime in seconds, cut to limit. For zero or less, the tenant's default applies.
func (r *Row) SetLifetime(field string, seconds, limit int64) {
	if seconds > limit {
		r.NoteGap(fmt.Sprintf("%s is cut to %d seconds", field, limit), "make sure that the application renews its tokens")
	}
	if seconds > 0 {
		r.Body[field] = min(seconds, limit)
	}
}

// SetTexts copies the values that are not empty into the row's body.
func (r *Row) SetTexts(values map[string]string) {
	for field, value := range values {
		if value != "" {
			r.Body[field] = value
		}
	}
}

// KeepOrigins returns the web origins that the server accepts, and notes the others.
func (r *Row) KeepOrigins(origins []string) []string {
	var kept []string
	for _, origin := range origins {
		if strings.Contains(origin, "*") || strings.HasPrefix(origin, "http:") && !IsSafeCallback(origin) {
			r.NoteGap(fmt.Sprintf("the web origin %.200q is a wildcard or does not use https", origin), "list the exact https origins in the client's allowed_origins")
			continue
		}
		kept = append(kept, strings.TrimSuffix(origin, "/"))
	}
	return SortedSet(kept)
}

// fitClient asks the server what is wrong with a client, and leaves out addresses and descriptions until the
// server accepts it. Any other problem refuses the client, because leaving out a restriction would give it more
// rights. exists tells whether the tenant has a client with this ID.
func (m *Importer) fitClient(ctx context.Context, r *Row, exists bool) error {
	if oauth.IsOwnClient(r.Name) {
		r.Refuse("its ID belongs to this server's portal or command line", fixClientID)
	}
	r.refuseTooManyAddresses()
	for r.Result == "" {
		r.dropCodeGrantWithoutRedirect()
		problems, err := m.previewClient(ctx, r, exists)
		if err != nil || len(problems) == 0 {
			return err
		}
		first := problems[0]
		if list, _ := r.Body[first.Field].([]string); len(list) > 0 && isOptionalList(first.Field) {
			if err := m.dropRefusedItems(ctx, r, exists, first); err != nil {
				return err
			}
		} else if dropped, ok := r.dropField(first.Field); ok {
			r.NoteGap(dropped+" is left out", first.Detail)
		} else if first.Field == "client_id" {
			r.Refuse(first.Field+": "+first.Detail, fixClientID)
		} else {
			r.Refuse(first.Field+": "+first.Detail, FixSource)
		}
	}
	return nil
}

// refuseTooManyAddresses refuses a client past the limits, because nobody can tell which of its addresses it could do without.
func (r *Row) refuseTooManyAddresses() {
	redirects, _ := r.Body["redirect_uris"].([]string)
	logouts, _ := r.Body["post_logout_redirect_uris"].([]string)
	origins, _ := r.Body["allowed_origins"].([]string)
	if err := clients.CheckAddressLimits(redirects, logouts, origins); err != nil {
		r.Refuse(err.Error(), FixSource)
	}
}

// fixClientID is the advice for a client whose ID cannot come along.
const fixClientID = "give it another ID in the export and in the application"

// previewClient asks the server for the problems of the row's client.
func (m *Importer) previewClient(ctx context.Context, r *Row, exists bool) ([]admin.FieldRemark, error) {
	body := maps.Clone(r.Body)
	if exists {
		delete(body, "client_id") // its only problem would be that it exists
	}
	answer, err := m.Send(ctx, admin.PreviewClient(admin.ClientRegistration{}).WithBody(body))
	if err != nil {
		return nil, err
	}
	var preview admin.RegistrationPreview
	if err := json.Unmarshal(answer, &preview); err != nil {
		return nil, fmt.Errorf("read the preview: %w", err)
	}
	return preview.Problems, nil
}

// isOptionalList reports whether a client gains no rights when this list loses an item.
func isOptionalList(field string) bool {
	optionalLists := []string{"redirect_uris", "post_logout_redirect_uris", "request_uris", "allowed_origins", "resources", "contacts"}
	return slices.Contains(optionalLists, field)
}

// dropRefusedItems removes the items of a list that the server refuses. The problem names only the list, so the
// items are added one at a time.
func (m *Importer) dropRefusedItems(ctx context.Context, r *Row, exists bool, problem admin.FieldRemark) error {
	field := problem.Field
	list, _ := r.Body[field].([]string)
	kept := []string{}
	for _, item := range list {
		r.Body[field] = append(slices.Clone(kept), item)
		problems, err := m.previewClient(ctx, r, exists)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(problems, func(p admin.FieldRemark) bool { return p.Field == field }); i >= 0 {
			r.NoteGap(fmt.Sprintf("%.200q in %s is left out", item, field), problems[i].Detail)
		} else {
			kept = append(kept, item)
		}
	}
	r.Body[field] = kept
	if len(kept) == len(list) { // the server has changed its answer; do not ask for ever
		r.Refuse(field+": "+problem.Detail, FixSource)
	}
	return nil
}

// dropField removes a field, or a list item such as "redirect_uris[2]", and describes it. ok is false if the
// client cannot do without it.
func (r *Row) dropField(field string) (dropped string, ok bool) {
	name, index, _ := strings.Cut(strings.TrimSuffix(field, "]"), "[")
	switch name {
	case "redirect_uris", "post_logout_redirect_uris":
		list, _ := r.Body[name].([]string)
		i, err := strconv.Atoi(index)
		if err != nil || i < 0 || i >= len(list) {
			return "", false
		}
		dropped = fmt.Sprintf("%.200q in %s", list[i], name)
		r.Body[name] = slices.Delete(list, i, i+1)
		return dropped, true
	case "frontchannel_logout_uri", "backchannel_logout_uri":
		delete(r.Body, strings.TrimSuffix(name, "uri")+"session_required")
	case "client_name", "client_uri", "logo_uri", "policy_uri", "tos_uri", "default_audience":
	case "jwks", "jwks_uri":
		if r.Body["token_endpoint_auth_method"] == string(oauth.AuthPrivateKeyJWT) {
			return "", false
		}
		r.DropRequestObjects() // a client that requires signed requests or encryption is then refused by the server
	default:
		return "", false
	}
	_, ok = r.Body[name]
	delete(r.Body, name)
	return name, ok
}

// DropRequestObjects removes the settings for request objects from a client without keys. The URIs go too,
// because this server would accept unsigned objects from them.
func (r *Row) DropRequestObjects() {
	uris, _ := r.Body["request_uris"].([]string)
	r.NoteRequestURIs(uris, "give the client keys, then set request_object_signing_alg and request_uris with 'keyraft client update'")
	delete(r.Body, "request_object_signing_alg")
	delete(r.Body, "request_uris")
}

// NoteRequestURIs reports that a client loses these URIs of request objects.
func (r *Row) NoteRequestURIs(uris []string, fix string) {
	for _, uri := range uris {
		if uri != "" {
			r.NoteGap(fmt.Sprintf("%.200q in request_uris is left out", uri), fix)
		}
	}
}

// GapSubscriptions and FixSubscriptions say that a client's audiences do not decide which APIs it may call.
const (
	GapSubscriptions = "access by audience: an API that is registered here admits its subscribers, or all clients if it is open"
	FixSubscriptions = "run 'keyraft subscription create API --client-id ID' for each client that calls such an API"
)

// FixAudience is the advice for tokens whose aud falls back to the default audience.
const FixAudience = "set default_audience for each client whose APIs check aud; see docs/guides/apis/audiences.md"

// dropCodeGrantWithoutRedirect removes the grant authorization_code from a client that has no redirect URI left.
func (r *Row) dropCodeGrantWithoutRedirect() {
	redirects, _ := r.Body["redirect_uris"].([]string)
	grants, _ := r.Body["grant_types"].([]string)
	if i := slices.Index(grants, string(oauth.GrantAuthorizationCode)); i >= 0 && len(redirects) == 0 {
		r.Body["grant_types"] = slices.Delete(grants, i, i+1)
		r.NoteGap("the grant authorization_code is left out, because there is no usable redirect URI", "if users sign in to it, add the grant and an exact URI with 'keyraft client update'")
	}
}

// NoteImplicit reports that a client loses the implicit flow.
func (r *Row) NoteImplicit() {
	r.NoteGap("the implicit flow is left out (RFC 9700)", "change the application to the authorization code flow with PKCE")
}

// NotePairwise makes a client's subjects pairwise, and reports that their values change.
func (r *Row) NotePairwise() {
	r.Body["subject_type"] = "pairwise"
	r.NoteGap("its pairwise sub values change", "let the application match its users by another claim once")
}

// FormatPHC returns a hash as a PHC string. kind is the part before the salt.
func FormatPHC(kind string, salt, hash []byte) string {
	b := base64.RawStdEncoding
	return "$" + kind + "$" + b.EncodeToString(salt) + "$" + b.EncodeToString(hash)
}

// IsSafeCallback reports whether an address uses https, http on a loopback host, or the private scheme of an app.
func IsSafeCallback(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(u.Hostname())
	if u.Scheme == "http" {
		return u.Hostname() == "localhost" || err == nil && ip.IsLoopback()
	}
	return u.Scheme == "https" || strings.Contains(u.Scheme, ".")
}

// NeedsAllowedScheme reports whether an address is a valid redirect URI only if the tenant's redirect_schemes has its scheme.
func NeedsAllowedScheme(address string) bool {
	u, err := url.Parse(address)
	return err == nil && !IsSafeCallback(address) && clients.CheckRedirectSchemes([]string{u.Scheme}) == nil
}

// AllowSecretAnywhere lets a client send its secret in the header, in the form or in both, as its old server did.
func (r *Row) AllowSecretAnywhere() {
	r.Body["client_secret_post_allowed"] = true
	r.Body["client_secret_twice_allowed"] = true
}
