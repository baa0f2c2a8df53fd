package identity

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/directory"
	"github.com/keyraft/keyraft/identity/kerberos"
)

// CheckRealm tests the configuration of the Kerberos realm in row and returns the result of each check.
// issuer is the tenant's issuer URL, whose host the keytab must cover. ticket is an optional base64 ticket to
// test; it is not consumed. principal is an optional user to look up in the realm's user store.
func (r *Realms) CheckRealm(
	ctx context.Context, v *state.View, row *state.KerberosRealm, issuer, ticket, principal string,
) ([]directory.Step, error) {
	out := []directory.Step{guestStep(v, row)}
	if row.GetKeytab() != "" {
		service, err := r.buildService(v, row)
		if err != nil {
			return []directory.Step{{Step: "keytab", Detail: err.Error(), Fix: "upload the keytab again"}}, nil
		}

		out = nil
		for _, name := range row.GetServices() {
			out = append(out, keyStep(service, name))
		}
		for _, name := range row.GetTrustedRealms() {
			out = append(out, trustStep(service, name))
		}
		out = append(out, nameStep(service, issuer), r.clockStep(v))
		if ticket != "" {
			out = append(out, r.ticketStep(v, service, ticket))
		}
	}

	if row.GetUserStore() == "" {
		return out, nil
	}
	s := v.UserStore(row.GetTenant(), row.GetUserStore())
	if s == nil {
		return append(out, directory.Step{
			Step: "user store", Detail: fmt.Sprintf("%s is gone", row.GetUserStore()), Fix: "set user_store",
		}), nil
	}
	storeSteps, err := r.Users.cfg.Directories.CheckStore(ctx, v, s, principal)
	return append(out, storeSteps...), err
}

// guestStep returns the diagnostic result for a Kerberos realm that has no service principals configured. The
// check passes if another enabled realm trusts this one. Otherwise this realm's users cannot sign in.
func guestStep(v *state.View, row *state.KerberosRealm) directory.Step {
	for _, other := range v.KerberosRealms(row.GetTenant()) {
		if slices.Contains(other.GetTrustedRealms(), row.GetName()) && !other.GetDisabled() {
			return directory.Step{Step: "services", OK: true, Detail: fmt.Sprintf("its users sign in with tickets for the services of %s", other.GetName())}
		}
	}
	return directory.Step{
		Step: "services", Detail: "it has none, and no realm with services trusts it", Fix: "add it to trusted_realms of another realm, or give it services and a keytab",
	}
}

// trustStep checks whether users of the named trusted realm are accepted.
func trustStep(s *kerberos.Service, name string) directory.Step {
	domain, ok := s.Trusted[name]
	switch {
	case !ok:
		return directory.Step{
			Step: fmt.Sprintf("trust in %s", name), Detail: "that realm is gone or disabled here", Fix: "create it again, or remove it from trusted_realms",
		}
	case domain == "":
		return directory.Step{Step: fmt.Sprintf("trust in %s", name), OK: true, Detail: "its users are accepted, except Active Directory users, because it has no domain_sid"}
	}
	return directory.Step{Step: fmt.Sprintf("trust in %s", name), OK: true, Detail: fmt.Sprintf("users of its domain %s are accepted", domain)}
}

// keyStep checks that the keytab has a key for the named service.
func keyStep(s *kerberos.Service, name string) directory.Step {
	var have []string
	for _, k := range s.Keys {
		if k.Realm == s.Realm && strings.EqualFold(k.Principal, name) {
			return directory.Step{Step: fmt.Sprintf("key of %s", name), OK: true, Detail: k.String()}
		}
		have = append(have, k.String())
	}
	return directory.Step{
		Step: fmt.Sprintf("key of %s", name), Detail: fmt.Sprintf("the keytab has none; it holds %s", strings.Join(have, ", ")),
		Fix: fmt.Sprintf("register the name (Active Directory: setspn -S %s ACCOUNT; MIT: kadmin addprinc) and export the keytab anew", name),
	}
}

// nameStep checks that s accepts Kerberos tickets for HTTP/<issuer host>, the name that browsers request.
func nameStep(s *kerberos.Service, issuer string) directory.Step {
	const what = "name that browsers ask for"
	wanted := "HTTP/" + hostOf(issuer)
	if slices.ContainsFunc(s.Names, func(n string) bool { return strings.EqualFold(n, wanted) }) {
		return directory.Step{Step: what, OK: true, Detail: fmt.Sprintf("tickets for %s are accepted", wanted)}
	}
	return directory.Step{
		Step: what, Detail: fmt.Sprintf("browsers that open %s get tickets for %s, which is not listed in services", issuer, wanted),
		Fix: "add it to services, and its key to the keytab",
	}
}

// clockStep is the part of the Kerberos realm check that tests this node's system time. It fails if that time
// is behind the replicated cluster time by kerberos.DefaultSkew or more.
func (r *Realms) clockStep(v *state.View) directory.Step {
	now := r.Users.cfg.Now()
	behind := time.UnixMilli(v.Clock()).Sub(now)
	if behind < kerberos.DefaultSkew {
		return directory.Step{
			Step: "clock", OK: true, Detail: fmt.Sprintf("the time here is %s; tickets tolerate 5 minutes of clock skew", now.UTC().Format(time.RFC3339)),
		}
	}
	return directory.Step{
		Step: "clock", Detail: fmt.Sprintf("this node's clock is %s behind the cluster's", behind.Round(time.Second)),
		Fix: "synchronize it with a time server",
	}
}

// ticketStep tests a Kerberos ticket and reports its principal and groups, or why it was rejected.
func (r *Realms) ticketStep(v *state.View, s *kerberos.Service, ticket string) directory.Step {
	raw, err := base64.StdEncoding.DecodeString(ticket)
	if err != nil {
		return directory.Step{
			Step: "ticket", Detail: "the ticket is not valid base64", Fix: "send the GSS-API token, as in Authorization: Negotiate",
		}
	}
	got, err := s.Accept(raw, r.Users.clusterNow(v))
	if err != nil {
		return directory.Step{Step: "ticket", Detail: err.Error(), Fix: "see 'What is refused' in docs/guides/users/kerberos.md"}
	}
	groups := fmt.Sprintf("no groups: %s", got.NoPAC)
	if got.PAC != nil {
		groups = fmt.Sprintf("groups %s", strings.Join(got.PAC.Groups, ", "))
	}
	return directory.Step{
		Step: "ticket", OK: true, Detail: fmt.Sprintf("%s@%s for %s, %s", got.Name, got.Realm, got.Service, groups),
	}
}

// hostOf returns the host of an issuer URL, without the port.
func hostOf(issuer string) string {
	_, rest, _ := strings.Cut(issuer, "://")
	rest, _, _ = strings.Cut(rest, "/")
	if i := strings.LastIndex(rest, ":"); i > strings.LastIndex(rest, "]") {
		rest = rest[:i]
	}
	return rest
}
