package keycloak

import (
	"cmp"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base32"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/validation"
)

// fixPassword is the advice for a user who has no password after the import.
const fixPassword = "send a link from 'keyraft user reset-password @NAME --link'"

func (k *converter) convertUsers() (rows []*importer.Row) {
	keys := map[string]bool{}
	for i := range k.realm.Users {
		u := &k.realm.Users[i]
		if id := u.ServiceAccountClientID; id != "" {
			known := slices.ContainsFunc(k.realm.Clients, func(c realmClient) bool { return c.ClientID == id })
			if !known || k.accounts[id] != u {
				k.NoteServerGap(k.realm.Realm, fmt.Sprintf("the service account %.100q, whose client is missing or has another", u.Username), importer.FixSource)
			}
			continue
		}

		r := k.convertUser(u)
		if key, err := identity.FoldName(u.Username); err == nil && r.Result == "" {
			if keys[key] {
				r.Refuse("an earlier user of the export has a name that looks the same", "rename one of them in Keycloak")
			}
			keys[key] = true
		}
		rows = append(rows, r)
	}
	return rows
}

func (k *converter) convertUser(u *realmUser) *importer.Row {
	r := &importer.Row{Name: u.Username}
	if u.FederationLink != "" { // a copy would stay usable after the directory has removed the user
		r.Refuse("the user comes from a directory", "connect the directory with 'keyraft user-store create'")
	}

	enabled := u.Enabled && k.realm.Enabled
	p := &identity.Profile{
		Username: u.Username, Enabled: &enabled, Email: u.Email, EmailVerified: u.EmailVerified && u.Email != "",
		GivenName: u.FirstName, FamilyName: u.LastName, Name: strings.TrimSpace(u.FirstName + " " + u.LastName), SecondFactor: k.needsFactor,
	}
	k.convertRequiredActions(r, u, p)
	k.convertMemberships(r, u, p)
	k.convertAttributes(r, u, p)
	r.AccountFor(u.Rest, "the member", harmlessInUser)

	imported := map[string]any{}
	if identity.IsImportableID(u.ID) {
		imported["id"] = u.ID
	} else if u.ID != "" {
		r.NoteGap("the user's sub, which is not a UUID", "let applications match this user by name once")
	}
	if secret := convertCredentials(r, u, p); secret != "" {
		imported["totp_secret"] = secret
	}
	if links := k.convertLinks(r, u); len(links) > 0 {
		imported["links"] = links
	}

	k.fitProfile(r, p)
	if k.realm.LoginWithEmailAllowed && p.PasswordHash != "" &&
		p.Email != "" && !p.EmailVerified && !strings.EqualFold(p.Email, p.Username) {
		r.NoteGap("signing in with the email address, because it is not verified", "the user signs in with the user name; or set email_verified if you trust the address")
	}

	// Empty fields are listed too, so that a repeated run reports rights that were taken away in Keycloak.
	r.Body = map[string]any{"roles": []string{}, "groups": []string{}, "second_factor": false, "imported": imported}
	text, err := json.Marshal(p)
	if err = errors.Join(err, json.Unmarshal(text, &r.Body)); err != nil {
		r.Refuse(err.Error(), importer.FixSource)
	}
	return r
}

// fitProfile leaves out the descriptive fields that the server would refuse. Any other problem refuses the user.
func (k *converter) fitProfile(r *importer.Row, p *identity.Profile) {
	texts := map[string]*string{
		"email": &p.Email, "name": &p.Name, "given_name": &p.GivenName, "family_name": &p.FamilyName,
		"phone_number": &p.PhoneNumber, "locale": &p.Locale,
	}

	for err := p.Check(); err != nil; err = p.Check() {
		fieldErr := new(validation.FieldError)
		isField := errors.As(err, &fieldErr)
		var spare []string
		if isField && fieldErr.Field == "claims" {
			spare = slices.DeleteFunc(slices.Sorted(maps.Keys(p.Claims)), k.mayRestrict)
		}

		switch {
		case isField && texts[fieldErr.Field] != nil && *texts[fieldErr.Field] != "":
			*texts[fieldErr.Field] = ""
			r.NoteGap("the field "+fieldErr.Field, err.Error())
		case len(spare) > 0:
			largest := slices.MaxFunc(spare, func(x, y string) int { return len(p.Claims[x]) - len(p.Claims[y]) })
			delete(p.Claims, largest)
			r.NoteGap(fmt.Sprintf("the attribute %.64q", largest), err.Error())
		default:
			r.Refuse(err.Error(), importer.FixSource)
			return
		}

		p.EmailVerified = p.EmailVerified && p.Email != ""
		p.PhoneVerified = p.PhoneVerified && p.PhoneNumber != ""
	}
}

// mayRestrict reports whether a mapper puts a custom attribute into tokens. An API may read a restriction from that
// claim, such as a list of blocked regions. The user would then gain rights without it.
func (k *converter) mayRestrict(attribute string) bool {
	if _, standard := identity.StandardScopes(); slices.Contains(standard, attribute) {
		return false
	}
	return len(k.readers[attribute])+len(k.readers[strings.TrimPrefix(attribute, reservedPrefix)]) > 0
}

// convertRequiredActions keeps the conditions that Keycloak puts before a user's next login.
func (k *converter) convertRequiredActions(r *importer.Row, u *realmUser, p *identity.Profile) {
	unverified := k.realm.VerifyEmail && !u.EmailVerified && u.Email != ""
	for _, action := range u.RequiredActions {
		switch action {
		case "UPDATE_PASSWORD":
			p.MustChange = true
		case "CONFIGURE_TOTP", "webauthn-register":
			p.SecondFactor = true
		case "VERIFY_EMAIL":
			unverified = !u.EmailVerified
		default:
			r.NoteGap(fmt.Sprintf("the required action %.64s", action), "let the application ask for it")
		}
	}
	if unverified && *p.Enabled {
		*p.Enabled = false
		r.NoteGap("the duty to verify the email address, so the user is disabled", "enable the user when you trust the address")
	}
}

// convertMemberships sets a user's groups and roles. If a group cannot be used, the user gets its roles directly.
func (k *converter) convertMemberships(r *importer.Row, u *realmUser, p *identity.Profile) {
	refs := refsOf(u.RealmRoles, u.ClientRoles)
	for _, path := range u.Groups {
		if group := k.groups[path]; group.IsUsable() {
			p.Groups = append(p.Groups, group.Name)
			continue
		}
		refs = append(refs, k.groupRoles[path]...)
		r.NoteGap(fmt.Sprintf("the group %.100s, which was refused or differs here; the user gets its Keycloak roles directly", path), "see the line of that group")
	}
	p.Groups = importer.SortedSet(p.Groups)
	p.Roles = k.nameRoles(refs)
	roles := k.allRolesOf(u)
	k.noteAdminRoles(r, roles)
	owners, size := map[string]bool{}, 0
	for _, ref := range roles {
		owners[ref.client] = true
		size += len(ref.name) + len(`"",`)
	}
	if len(owners) >= maxAudiences || size > clients.MaxClaimBytes/2 {
		r.NoteGap("its many roles may not fit into a token, which has at most 16 audiences and 4 KiB of claims", "try 'keyraft token preview', and limit the roles with only in the clients' claim_rules")
	}
}

// maxAudiences is the server's limit for one token.
const maxAudiences = 16

// reservedPrefix goes before the name of an attribute that has another meaning here.
const reservedPrefix = "keycloak_"

func storedNameOf(attribute string) string {
	if !identity.IsCustomClaim(attribute) || attribute == "address" || strings.HasPrefix(attribute, reservedPrefix) {
		return reservedPrefix + attribute
	}
	return attribute
}

func (m realmMapper) aggregates() bool { return m.Config.IsOn("aggregate.attrs") }

// resolveAttributes returns a user's attributes, with those that mappers take from the user's groups.
func (k *converter) resolveAttributes(u *realmUser) map[string][]string {
	attributes := map[string][]string{}
	maps.Copy(attributes, u.Attributes)
	for _, path := range u.Groups {
		for _, group := range k.lineages[path] {
			for name, values := range group.Attributes {
				switch {
				case len(k.readers[name]) == 0:
				case k.isAggregated(name):
					attributes[name] = importer.SortedSet(slices.Concat(attributes[name], values))
				case len(attributes[name]) == 0:
					attributes[name] = values
				}
			}
		}
	}
	return attributes
}

// isAggregated reports whether all mappers of an attribute join the values of a user and the user's groups.
func (k *converter) isAggregated(attribute string) bool {
	return !slices.ContainsFunc(k.readers[attribute], func(m realmMapper) bool { return !m.aggregates() })
}

func (k *converter) convertAttributes(r *importer.Row, u *realmUser, p *identity.Profile) {
	_, standard := identity.StandardScopes()
	p.Claims = map[string]json.RawMessage{}
	attributes := k.resolveAttributes(u)
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		values, stored := attributes[name], storedNameOf(name)
		k.checkValues(r, name, values)
		switch {
		case len(values) == 0:
		case name == "locale":
			p.Locale = values[0]
		case name == "phoneNumber":
			p.PhoneNumber = values[0]
			p.PhoneVerified = slices.Equal(attributes["phoneNumberVerified"], []string{"true"})
		case len(values) == 1 || slices.Contains(standard, stored):
			p.Claims[stored], _ = json.Marshal(values[0]) // a string always encodes
		default:
			p.Claims[stored], _ = json.Marshal(values)
			continue
		}
		if len(values) > 1 {
			r.NoteGap(fmt.Sprintf("all values of the attribute %.64q but the first", name), "store them under another name")
		}
	}
}

// checkValues reports the claims for which Keycloak has to guess a value of this attribute.
func (k *converter) checkValues(r *importer.Row, attribute string, values []string) {
	isNoBoolean := func(value string) bool {
		return !strings.EqualFold(value, "true") && !strings.EqualFold(value, "false")
	}
	for _, m := range k.readers[attribute] {
		claim := m.Config.Text("claim.name")
		if m.Config.Text("jsonType.label") == "boolean" && slices.ContainsFunc(values, isNoBoolean) {
			r.NoteGap(fmt.Sprintf("the claim %.100q, whose attribute is neither true nor false", claim), "correct the attribute")
		}
		if len(values) > 1 && !m.Config.IsOn("multivalued") {
			r.NoteGap(fmt.Sprintf("the claim %.100q has the first of several values; Keycloak picks any", claim), "keep one value")
		}
	}
}

// convertCredentials sets a user's password hash, and returns the base32 secret of the authenticator app or "".
// A user whose only second factor cannot come along loses the password too. Otherwise the password alone would
// be enough to set up a new second factor.
func convertCredentials(r *importer.Row, u *realmUser, p *identity.Profile) (totp string) {
	lostFactor := false
	for _, c := range u.Credentials {
		switch c.Type {
		case "password":
			hash, err := convertPassword(c)
			if err != nil {
				r.NoteGap("the password, because "+err.Error(), fixPassword)
			}
			p.PasswordHash = hash
			p.MustChange = p.MustChange || c.Temporary
		case "password-history":
		case "otp":
			if secret := convertOTP(c); secret != "" && totp == "" {
				totp = secret
				continue
			}
			lostFactor = true
			r.NoteGap("an authenticator app: only one with SHA-1, 6 digits and 30 seconds comes along", "the user sets it up again")
		case "webauthn", "webauthn-passwordless":
			lostFactor = lostFactor || c.Type == "webauthn"
			r.NoteGap("a passkey or security key", "the user registers it again")
		case "recovery-authn-codes":
			r.NoteGap("the recovery codes", "the user creates new ones on the account page")
		default:
			lostFactor = true
			r.NoteGap(fmt.Sprintf("a credential of the type %.64s", c.Type), "the user sets up an authenticator app or a passkey")
		}
	}

	if lostFactor && totp == "" {
		p.SecondFactor = true
		if p.PasswordHash != "" {
			p.PasswordHash = ""
			r.NoteGap("the password, because it must not work without the lost second factor", fixPassword)
		}
	}
	return totp
}

// convertPassword converts a password credential to a PHC string that the server accepts. Its errors
// never contain the hash.
func convertPassword(c realmCredential) (string, error) {
	if c.Value != "" && !importer.IsMasked(c.Value) {
		return importer.HashSlowly(c.Value)
	}

	var secret struct{ Value, Salt []byte }
	var data struct {
		Algorithm            string
		HashIterations       int64
		AdditionalParameters map[string][]string
	}
	if json.Unmarshal([]byte(c.SecretData), &secret) != nil || json.Unmarshal([]byte(c.CredentialData), &data) != nil {
		return "", errors.New("the export has no readable hash of it")
	}

	parameter := func(name string) string { return strings.Join(data.AdditionalParameters[name], ",") }
	var kind string
	switch size := map[string]int{"pbkdf2": sha1.Size, "pbkdf2-sha256": sha256.Size, "pbkdf2-sha512": sha512.Size}[data.Algorithm]; {
	case size > 0:
		kind = fmt.Sprintf("pbkdf2-%s$i=%d", cmp.Or(strings.TrimPrefix(data.Algorithm[len("pbkdf2"):], "-"), "sha1"), data.HashIterations)
		// PBKDF2 computes each block by itself (RFC 8018 §5.2). More blocks cost the server, but not an attacker.
		secret.Value = secret.Value[:min(len(secret.Value), size)]
	case data.Algorithm == "argon2" && parameter("type") == "id" && parameter("version") == "1.3":
		kind = fmt.Sprintf("argon2id$v=19$m=%s,t=%d,p=%s", parameter("memory"), data.HashIterations, parameter("parallelism"))
	default:
		return "", fmt.Errorf("its hash (%.32s) is neither argon2id 1.3 nor PBKDF2", data.Algorithm)
	}

	hash := importer.FormatPHC(kind, secret.Salt, secret.Value)
	switch err := seal.CheckPasswordHash(hash); {
	case errors.Is(err, seal.ErrPasswordCost):
		return "", errors.New("checking its hash would take too much memory or time")
	case err != nil:
		return "", errors.New("its hash is too weak or damaged")
	}
	return hash, nil
}

// convertOTP returns the base32 secret of an authenticator app, or "" if this server cannot check its
// codes. Keycloak uses the bytes of the stored text as the key, unless the credential names an encoding.
func convertOTP(c realmCredential) string {
	var secret struct{ Value string }
	var data struct {
		SubType, Algorithm, SecretEncoding string
		Digits, Period                     int
	}
	if json.Unmarshal([]byte(c.SecretData), &secret) != nil || json.Unmarshal([]byte(c.CredentialData), &data) != nil {
		return ""
	}
	if data.SubType != "totp" || data.Algorithm != "HmacSHA1" || data.Digits != 6 || data.Period != 30 || importer.IsMasked(secret.Value) {
		return ""
	}

	text := secret.Value
	if data.SecretEncoding != "BASE32" {
		text = base32.StdEncoding.EncodeToString([]byte(text))
	}
	if _, err := identity.ParseTOTPSecret(text); err != nil {
		return ""
	}
	return text
}

// convertLinks returns a user's accounts at identity providers. It skips a provider that differs here, because
// the same subject may be another person there. A disabled user keeps her links, or she could come in as a new user.
func (k *converter) convertLinks(r *importer.Row, u *realmUser) (links []federation.ImportedLink) {
	for _, link := range u.FederatedIdentities {
		if k.providers[link.IdentityProvider].IsUsable() {
			links = append(links, federation.ImportedLink{
				Provider: link.IdentityProvider, Subject: link.UserID, Roles: k.findMappedRoles(u, link.IdentityProvider),
			})
			continue
		}
		r.NoteGap(fmt.Sprintf("the link to %.64s, because the provider was refused or differs here", link.IdentityProvider),
			"the user signs in with a password or a reset link, and links the account again; with provision, even a disabled one comes in as a new user")
	}
	return links
}
