package identity

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/directory"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tokens/destination"
)

// maxSettings is the maximum length of a list in a user store's settings.
const maxSettings = 100

// PrepareStore validates the LDAP settings in s and completes s for storage. If password is empty, it reuses
// the bind password of the previous record, old (nil for a new store). Adding a server requires giving the
// password again. The error is a *validation.FieldError.
func (d *Directories) PrepareStore(v *state.View, old, s *state.UserStore, password string) error {
	switch {
	case !slices.Contains(directory.Types(), s.GetType()):
		return validation.Errorf("type", "must be one of %s", strings.Join(directory.Types(), ", "))
	case s.GetPasswordChangeUrl() != "" && !isPageURL(s.GetPasswordChangeUrl()):
		return validation.Errorf("password_change_url", "must be an https URL of at most %d bytes", maxText)
	case s.GetTimeout() < 0 || s.GetTimeout() > 30_000:
		return validation.Errorf("timeout", "at most 30 seconds")
	case s.GetConnections() < 0 || s.GetConnections() > 256:
		return validation.Errorf("connections", "1 to 256")
	case len(s.GetClaimMapping()) > maxSettings:
		return validation.Errorf("claim_mapping", "at most %d", maxSettings)
	case len(s.GetRoleMapping()) > 10*maxSettings:
		return validation.Errorf("role_mapping", "at most %d", 10*maxSettings)
	case password != "" && s.GetBindDn() == "":
		return validation.Errorf("bind_dn", "it is needed with bind_password")
	}

	for _, m := range s.GetClaimMapping() {
		if m.GetRemote() == "" || !CanMapClaim(m.GetLocal()) {
			return validation.Errorf("claim_mapping", "%.64q can't be set by a directory; name one of email, name, given_name, family_name, phone_number, locale, or a claim of your own", m.GetLocal())
		}
		if directory.IsSecretAttribute(m.GetRemote()) {
			return validation.Errorf("claim_mapping", "%.64q holds a password or a key, which must not become a claim", m.GetRemote())
		}
	}
	for _, m := range s.GetRoleMapping() {
		if m.GetRemote() == "" || m.GetLocal() == "" {
			return validation.Errorf("role_mapping", "each entry needs remote (a group's name or DN) and local (a role)")
		}
	}
	for _, der := range s.GetAuthorities() {
		if _, err := x509.ParseCertificate(der); err != nil {
			return validation.Errorf("certificates", "a certificate can't be parsed")
		}
	}

	s.Id = randomID()
	if old != nil {
		s.Id = old.GetId()
	}

	var err error
	switch kept := old.GetBindPassword(); {
	case password != "":
		s.BindPassword, err = d.boundSecrets().Seal(v, bindLabel, storeDestination(s), []byte(password))
	case s.GetBindDn() != "" && kept != "":
		s.BindPassword, err = d.boundSecrets().Rebind(v, bindLabel, storeDestination(old), storeDestination(s), kept)
	}
	if err != nil {
		return passwordError(err)
	}
	if s.GetBindDn() != "" && s.GetBindPassword() == "" {
		return validation.Errorf("bind_password", "required with bind_dn: a directory treats a bind without a password as anonymous")
	}

	if _, err = d.newDirectory(v, s); err != nil || old == nil {
		return err
	}
	return checkKeepsAccounts(v, old, s)
}

// checkKeepsAccounts refuses another ID attribute for a store that has accounts. All of their people would look like leavers.
func checkKeepsAccounts(v *state.View, old, next *state.UserStore) error {
	idsOf := func(s *state.UserStore) *directory.Config {
		return &directory.Config{Type: s.GetType(), ID: s.GetIdAttribute()}
	}
	if directory.SharesIDs(idsOf(old), idsOf(next)) {
		return nil
	}
	return v.EachUserOfStore(old.GetTenant(), old.GetId(), func(*state.User) error {
		return validation.Errorf("id_attribute", "the store's accounts are tied to the present one, which also follows from type; "+
			"keep it, or add another user store")
	})
}

// isPageURL reports whether s is a short https URL that the login page can link to.
func isPageURL(s string) bool {
	u, err := url.Parse(s)
	return err == nil && u.Scheme == "https" && u.Host != "" &&
		u.User == nil && isPlainText(s)
}

func (d *Directories) boundSecrets() destination.Secrets {
	return destination.Secrets{Sealer: d.Seal, Opener: d.Open}
}

// storeDestination returns the settings that determine who receives a store's bind password: servers,
// protocol and CAs.
func storeDestination(s *state.UserStore) destination.Set {
	to := destination.Set{"certificates for " + s.GetServerName()}
	for _, raw := range s.GetUrls() {
		server := destination.NormalizeURL(raw)
		to = append(to, server)
		if !s.GetStartTls() && strings.HasPrefix(server, "ldap://") {
			to = append(to, "clear text")
		}
	}
	for _, der := range s.GetAuthorities() {
		digest := sha256.Sum256(der)
		to = append(to, "authority "+hex.EncodeToString(digest[:]))
	}
	if len(s.GetAuthorities()) == 0 {
		to = append(to, "authorities of the system")
	}
	return to
}

// passwordError converts a failure to decrypt bind_password to a *validation.FieldError that asks for it again.
func passwordError(err error) error {
	switch {
	case errors.Is(err, destination.ErrMoved):
		return validation.Errorf("bind_password", "the store's server, protocol or certificate authority has changed: send bind_password again, because the stored one is only for the old server")
	case errors.Is(err, destination.ErrKeys):
		return validation.Errorf("bind_password", "it was sealed under a key that this cluster no longer has; set it again")
	}
	return err
}

// newDirectory creates an uncached directory client for s. The error is a *validation.FieldError.
func (d *Directories) newDirectory(v *state.View, s *state.UserStore) (*directory.Directory, error) {
	cfg, err := d.buildConfig(v, s)
	if err != nil {
		return nil, err
	}
	return directory.New(*cfg)
}

// CheckStore tests a directory's configuration and returns a report. username is an optional user to look up.
func (d *Directories) CheckStore(ctx context.Context, v *state.View, s *state.UserStore, username string) ([]directory.Step, error) {
	dir, err := d.newDirectory(v, s)
	if err != nil {
		return nil, err
	}
	defer dir.Close()

	report := dir.Check(ctx, username)
	if slices.ContainsFunc(report, func(step directory.Step) bool { return step.Step == "groups" && step.OK }) {
		report = append(report, checkGroupNames(ctx, v, s, dir)...)
	}
	for _, m := range s.GetClaimMapping() {
		if directory.IsPhotoAttribute(m.GetRemote()) {
			report = append(report, directory.Step{
				Step: fmt.Sprintf("claim %s", m.GetLocal()), OK: true, Detail: fmt.Sprintf("%s becomes base64, and is left out if that is longer than %d bytes", m.GetRemote(), maxClaim),
				Fix: "most photos are larger; map an attribute that holds the photo's URL instead",
			})
		}
	}

	if username == "" {
		return report, nil
	}
	if entry, err := dir.ByName(ctx, username); err == nil { // the report already explains an error
		report = append(report, checkRecord(v, s, entry)...)
	}
	return report, nil
}

// checkRecord reports the parts of a directory entry that do not fit into a user record.
func checkRecord(v *state.View, s *state.UserStore, entry *directory.Entry) []directory.Step {
	step := fmt.Sprintf("record of %s", entry.Name)
	person := userFromEntry(v, s, entry)
	row, err := person.toRecord(nil, "", person.Username)
	switch {
	case errors.Is(err, ErrTooManyGroups):
		return []directory.Step{{
			Step: step,
			Detail: fmt.Sprintf("the user can't sign in with %d registered groups and %d roles; a record holds %d of each, "+
				"and %d bytes beside the groups", len(person.Groups), len(person.Roles), maxStoreNames, maxUserRecord),
			Fix: "narrow group_base or group_filter to the groups that give roles",
		}}
	case err != nil:
		return []directory.Step{{Step: step, Detail: err.Error(), Fix: "put another attribute first in login_attributes"}}
	}
	if dropped := person.droppedClaims(row); len(dropped) > 0 {
		return []directory.Step{{
			Step: step, Detail: fmt.Sprintf("these claims are left out, because their values are too large or malformed: %s", strings.Join(dropped, ", ")),
			Fix: fmt.Sprintf("map other attributes; a claim holds %d bytes, and all claims of a user hold %d bytes", maxClaim, maxClaims),
		}}
	}
	return nil
}
