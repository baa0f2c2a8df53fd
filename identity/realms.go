package identity

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/directory"
	"github.com/keyraft/keyraft/identity/kerberos"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tokens/destination"
)

// Realms verifies tickets from a tenant's Kerberos realms. All exported fields are required.
type Realms struct {
	Users   *Users
	Propose command.Propose
	Seal    func(v *state.View, label string, plain []byte) (string, error)
	Open    state.OpenFunc

	keys bounded.Map[string, *openedKeytab] // by the realm's id
}

type openedKeytab struct {
	generation uint64
	keys       []kerberos.Key
}

const (
	keytabLabel = "keytab"
	// AMRWindows marks a login by a ticket or by NTLM (RFC 8176: Windows integrated
	// authentication).
	AMRWindows = "wia"
)

// TicketLogin is a verified Kerberos or NTLM login. To prevent replay, the caller must record its Kind and ID
// fields as used, and keep that record until the time in the Until field.
type TicketLogin struct {
	User     *state.User
	Realm    string // the realms that vouch for the user, as state.Origin.Provider; "" for NTLM
	Kind, ID string
	Until    int64 // seconds
	// AuthTime is when the user authenticated to their domain, in Unix seconds, or 0 if unknown. Tickets and
	// NTLM responses are created later, without user interaction.
	AuthTime int64
	Reply    []byte // see kerberos.Ticket
}

// errTicket is the single error for a rejected ticket. The node logs the reason.
var errTicket = oauth.InvalidGrant.With("the Kerberos ticket is not accepted here; get a new one for this service, and have the realm checked if it happens again")

// Accept verifies a GSS-API token and returns the login. If realm is "", it tries all realms with SPNEGO
// enabled. v should be linearizable. Errors: invalid_grant, temporarily_unavailable.
func (r *Realms) Accept(ctx context.Context, v *state.View, tenant, realm string, token []byte) (*TicketLogin, error) {
	now := r.Users.clusterNow(v)
	refusal := errors.New("no realm of this name is set up")
	for _, row := range v.KerberosRealms(tenant) {
		wanted := strings.EqualFold(row.GetName(), realm) || // WSO2's examples write it in lower case
			realm == "" && row.GetSpnego()
		if row.GetDisabled() || !wanted {
			continue
		}
		if row.GetKeytab() == "" {
			refusal = errors.New("the realm has no keytab: its users sign in with tickets for a realm that trusts it")
			continue
		}

		service, err := r.buildService(v, row)
		if err != nil {
			return nil, err
		}
		ticket, err := service.Accept(token, now)
		if err != nil {
			refusal = err
			continue
		}
		if predatesRestore(v, ticket.Made, service.Skew) {
			refusal = errors.New("its authenticator may have been used before the last restore of this cluster")
			break
		}

		home := v.KerberosRealm(tenant, ticket.Realm) // buildService found it in this view
		user, err := r.userForTicket(ctx, v, home, ticket)
		if err != nil {
			return nil, err
		}
		if err := checkTicketTime(v, user, ticket.AuthTime.Unix()); err != nil {
			return nil, err
		}

		ids := []string{row.GetId()}
		for _, name := range ticket.Path {
			other := v.KerberosRealm(tenant, name)
			ids = append(ids, other.GetId())
		}
		return &TicketLogin{
			User: user, Realm: state.JoinRealms(ids), Kind: state.KerberosKind, ID: ticket.ID, Until: ticket.Until.Unix() + 1,
			AuthTime: max(min(ticket.AuthTime.Unix(), now.Unix()), 0), Reply: ticket.Reply,
		}, nil
	}
	return nil, errTicket.Becausef("the ticket was refused: %v", refusal)
}

// checkTicketTime refuses a ticket if its user's logins were ended after authTime, in Unix seconds.
func checkTicketTime(v *state.View, user *state.User, authTime int64) error {
	if authTime < v.SessionsAfter(user)/1000 {
		return errLoginsEnded
	}
	return nil
}

var errLoginsEnded = errTicket.Because("the user's logins were ended after she had signed in to her domain")

// clusterNow returns the later of this node's local time and the time recorded in the replicated state.
func (u *Users) clusterNow(v *state.View) time.Time {
	return time.UnixMilli(max(u.cfg.Now().UnixMilli(), v.Clock()))
}

// predatesRestore reports whether a single-use value was created before the last restore from backup,
// allowing for clock skew. The restore may have lost the record that the value was used.
func predatesRestore(v *state.View, createdAt time.Time, skew time.Duration) bool {
	cluster := v.Cluster()
	restored := cluster.GetRestoredAt()
	return restored != 0 && createdAt.UnixMilli() <= restored+skew.Milliseconds()
}

// buildService returns the Kerberos service that verifies a realm's tickets.
func (r *Realms) buildService(v *state.View, row *state.KerberosRealm) (*kerberos.Service, error) {
	keys, err := r.keysOf(v, row)
	if err != nil {
		return nil, err
	}
	s := &kerberos.Service{
		Realm: row.GetName(), Names: row.GetServices(), Keys: keys, Domain: row.GetDomainSid(),
		NeedsDomain: row.GetUserStore() == "", Skew: time.Duration(row.GetClockSkew()) * time.Second,
	}
	s.Skew = cmp.Or(s.Skew, kerberos.DefaultSkew)
	s.Trusted = map[string]string{}
	for _, name := range row.GetTrustedRealms() {
		if other := v.KerberosRealm(row.GetTenant(), name); other != nil && !other.GetDisabled() {
			s.Trusted[name] = other.GetDomainSid()
		}
	}
	return s, nil
}

func (r *Realms) boundSecrets() destination.Secrets {
	return destination.Secrets{Sealer: r.Seal, Opener: r.Open}
}

// realmDestination returns the value that is encrypted together with a Kerberos realm's keytab, to tie the
// keytab to that realm and tenant. For other secrets, a destination.Set lists the servers that may receive
// them, but a keytab is never sent anywhere.
func realmDestination(row *state.KerberosRealm) destination.Set {
	return destination.Set{"realm " + row.GetName() + " of the tenant " + row.GetTenant()}
}

func (r *Realms) keysOf(v *state.View, row *state.KerberosRealm) ([]kerberos.Key, error) {
	if o, ok := r.keys.Load(row.GetId()); ok && o.generation == row.GetGeneration() {
		return o.keys, nil
	}
	plain, err := r.boundSecrets().Open(v, keytabLabel, realmDestination(row), row.GetKeytab())
	if errors.Is(err, destination.ErrKeys) || errors.Is(err, destination.ErrMoved) {
		return nil, validation.Errorf("keytab", "it was sealed under a key that this cluster no longer has, or for another realm; upload it again")
	}
	if err != nil {
		return nil, err
	}
	keys, err := kerberos.ReadKeytab(plain)
	if err != nil {
		return nil, err
	}
	r.keys.Store(row.GetId(), &openedKeytab{row.GetGeneration(), keys})
	return keys, nil
}

// userForTicket returns the local user for a ticket's client principal. It uses the realm's user store if
// there is one, and otherwise only the ticket.
func (r *Realms) userForTicket(ctx context.Context, v *state.View, row *state.KerberosRealm, t *kerberos.Ticket) (*state.User, error) {
	if row.GetUserStore() == "" {
		user, err := r.Users.ProvisionUser(ctx, v, principalOf(row, t))
		if errors.Is(err, errNameNotAllowed) {
			return nil, errTicket.Because("the principal's name cannot be a user name here")
		}
		return user, err
	}

	s := v.UserStore(row.GetTenant(), row.GetUserStore())
	if s == nil {
		return nil, errTicket.Because("the realm's user store was removed")
	}

	store := &directoryStore{r.Users, s}
	user, err := store.queryProvenUser(ctx, v, t.AuthTime, func(d *directory.Directory) (*directory.Entry, error) {
		e, err := d.ByName(ctx, t.Name)
		if err != nil {
			return e, err
		}
		if !isTicketOf(e, t) {
			return nil, fmt.Errorf("%w: the ticket belongs to another account with this or a similar name", directory.ErrRefused)
		}
		return e, nil
	})
	switch {
	case errors.Is(err, errUnknownUser) || errors.Is(err, errBadCredentials):
		return nil, errTicket.Because("the user store rejects the user of a Kerberos ticket")
	case errors.Is(err, ErrTooManyGroups), errors.Is(err, errLoginsEnded):
		return nil, err
	case err != nil:
		return nil, errDirectory
	}
	return user, nil
}

// isTicketOf reports whether a ticket is that of the entry which its name has found. A directory compares names loosely and
// in several attributes, whereas for MIT Kerberos and Heimdal each spelling is another principal. Names are also reassigned.
func isTicketOf(e *directory.Entry, t *kerberos.Ticket) bool {
	if t.PAC != nil && t.PAC.SID != "" && e.SID != "" {
		return e.SID == t.PAC.SID
	}
	return e.Name == t.Name && !t.AuthTime.Before(e.Created)
}

// principalOf returns the user that a Kerberos ticket identifies, with roles mapped from the ticket's groups.
// It is used for realms that have no LDAP directory in which to look up the user.
func principalOf(row *state.KerberosRealm, t *kerberos.Ticket) *ExternalUser {
	p := &ExternalUser{
		Tenant: row.GetTenant(), Store: row.GetId(), ID: t.Name, Username: row.GetName() + "/" + t.Name,
		Mapped: true, Claims: map[string]json.RawMessage{}, ProvedAt: max(t.AuthTime.Unix(), 1),
	}
	if t.PAC == nil {
		return p
	}
	p.ID = t.PAC.SID // unlike a name, a SID is never reassigned
	for _, m := range row.GetRoleMapping() {
		if slices.Contains(t.PAC.Groups, m.GetRemote()) {
			p.Roles = append(p.Roles, m.GetLocal())
			p.Rules = append(p.Rules, m)
		}
	}
	return p
}

// ConsumeLogin marks the Kerberos authenticator of a login as used across the cluster. It fails on a replay.
func (r *Realms) ConsumeLogin(ctx context.Context, tenant string, a *TicketLogin) error {
	result, err := r.Propose(ctx, &command.Consume{Tenant: tenant, ValueKind: a.Kind, Id: a.ID, ExpiresAt: a.Until})
	if err != nil {
		return fmt.Errorf("use up a Kerberos authenticator: %w", err)
	}
	switch result.Reject {
	case command.Accepted:
		return nil
	case command.AlreadyUsed, command.AlreadyExpired, command.EpochChanged: // a restore may have forgotten its use
		return errTicket.Because("a Kerberos authenticator was shown twice")
	}
	return fmt.Errorf("use up a Kerberos authenticator: %w", result.Reject)
}

// SPNEGOEnabled reports whether browsers can sign in to the tenant with Kerberos tickets.
func SPNEGOEnabled(v *state.View, tenant string) bool {
	return slices.ContainsFunc(v.KerberosRealms(tenant), func(r *state.KerberosRealm) bool { return r.GetSpnego() && !r.GetDisabled() })
}

// checkKeepsPrincipals refuses a change that would lead a realm's principals to other accounts than those that they have.
// Everybody would get a second one, even if the first is disabled.
func checkKeepsPrincipals(v *state.View, old, next *state.KerberosRealm) error {
	var refusal error
	switch home := homeOf(v, old); {
	case home != homeOf(v, next):
		refusal = validation.Errorf("user_store", "the realm's users would get other accounts than they have; keep it, or delete those first")
	case home == old.GetId() && (old.GetDomainSid() == "") != (next.GetDomainSid() == ""): // they go by SID or by name
		refusal = validation.Errorf("domain_sid", "the realm's accounts are tied to whether it has one; keep it, or delete them first")
	default:
		return nil
	}
	return v.EachUserOfStore(old.GetTenant(), homeOf(v, old), func(*state.User) error { return refusal })
}

// homeOf returns the ID of the user store or realm that has the accounts of a realm's principals.
func homeOf(v *state.View, row *state.KerberosRealm) string {
	store := v.UserStore(row.GetTenant(), row.GetUserStore())
	return cmp.Or(store.GetId(), row.GetId())
}

// PrepareRealm validates a realm's settings and completes row for storage. A nil keytab keeps the keytab of
// old, which is nil for a new realm. The error is a *validation.FieldError.
func (r *Realms) PrepareRealm(v *state.View, old, row *state.KerberosRealm, keytab []byte) error {
	switch {
	case row.GetName() == "" || len(row.GetName()) > 200 || strings.ContainsAny(row.GetName(), "/\\@ \x00"):
		return validation.Errorf("name", "the realm's name is needed, such as EXAMPLE.COM")
	case row.GetClockSkew() < 0 || row.GetClockSkew() > int64(kerberos.MaxSkew/time.Second):
		return validation.Errorf("clock_skew", "at most 10 minutes")
	case slices.Contains(row.GetServices(), ""):
		return validation.Errorf("services", "name the services that tickets may be for, such as HTTP/login.example.com")
	case row.GetDomainSid() != "" && !strings.HasPrefix(row.GetDomainSid(), "S-1-"):
		return validation.Errorf("domain_sid", "a security identifier such as S-1-5-21-1004336348-1177238915-682003330")
	case len(row.GetRoleMapping()) > 10*maxSettings:
		return validation.Errorf("role_mapping", "at most %d", 10*maxSettings)
	}

	for _, m := range row.GetRoleMapping() {
		if !strings.HasPrefix(m.GetRemote(), "S-1-") || m.GetLocal() == "" {
			return validation.Errorf("role_mapping", "each entry needs remote (the SID of a group) and local (a role)")
		}
	}
	for _, name := range row.GetTrustedRealms() {
		if v.KerberosRealm(row.GetTenant(), name) == nil || name == row.GetName() {
			return validation.Errorf("trusted_realms", "there is no other realm %.100q; create it first: it defines its users and needs no keytab", name)
		}
	}
	if row.GetUserStore() != "" {
		if v.UserStore(row.GetTenant(), row.GetUserStore()) == nil {
			return validation.Errorf("user_store", "there is no such user store")
		}
		if len(row.GetRoleMapping()) > 0 {
			return validation.Errorf("role_mapping", "with user_store, roles come from that store; set them there")
		}
	}

	row.Id = randomID()
	if old != nil {
		row.Id = old.GetId()
		if err := checkKeepsPrincipals(v, old, row); err != nil {
			return err
		}
		row.Keytab = old.GetKeytab()
		row.Keys = old.GetKeys()
	}

	if keytab != nil {
		keys, err := kerberos.ReadKeytab(keytab)
		if err != nil {
			return validation.Errorf("keytab", "%v", err)
		}
		if !slices.ContainsFunc(keys, func(k kerberos.Key) bool { return k.Realm == row.GetName() }) {
			return validation.Errorf("keytab", "it has no key for the realm %s, only for %s", row.GetName(), keys[0].Realm)
		}
		if row.Keytab, err = r.boundSecrets().Seal(v, keytabLabel, realmDestination(row), keytab); err != nil {
			return err
		}
		row.Keys = nil
		for _, k := range keys {
			row.Keys = append(row.Keys, k.String())
		}
	}

	switch {
	case row.GetKeytab() == "" && len(row.GetServices()) > 0:
		return validation.Errorf("keytab", "it is needed for services, in base64: export one with ktpass, kadmin ktadd or ktutil")
	case row.GetKeytab() != "" && len(row.GetServices()) == 0:
		return validation.Errorf("services", "name the services that tickets may be for, such as HTTP/login.example.com")
	case row.GetKeytab() == "" && (row.GetSpnego() || len(row.GetTrustedRealms()) > 0):
		return validation.Errorf("keytab", "spnego and trusted_realms are for a realm with services and their keytab")
	}
	return nil
}
