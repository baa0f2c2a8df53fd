package adminapi

import (
	"encoding/base64"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/storetag"
)

const realmsPath = "/admin/v1/kerberos-realms"

// realmBody is the JSON form of a Kerberos realm that authenticates users. The keytab is write-only; if it is
// omitted, the stored keytab is kept.
type realmBody struct {
	Enabled     *bool           `json:"enabled,omitempty" store:"!Disabled"`
	Services    []string        `json:"services" store:"Services"`
	Keytab      string          `json:"keytab,omitempty" store:"-"`
	Keys        []string        `json:"keys" store:"-"`
	Trusted     []string        `json:"trusted_realms,omitempty" store:"TrustedRealms"`
	UserStore   string          `json:"user_store,omitempty" store:"UserStore"`
	SPNEGO      bool            `json:"spnego,omitempty" store:"Spnego"`
	DomainSID   string          `json:"domain_sid,omitempty" store:"DomainSid"`
	RoleMapping []claimMapping  `json:"role_mapping,omitempty" store:"RoleMapping"`
	ClockSkew   clients.Seconds `json:"clock_skew,omitempty" store:"ClockSkew"`

	record *state.KerberosRealm // built during validation
}

var realmFields = storetag.MustMap[realmBody, state.KerberosRealm](convertClaimMappings)

func (a *api) realmEndpoints() []endpoint {
	line := func(s *state.KerberosRealm) row[realmBody] {
		b := realmFields.ToBody(s)
		b.Services = append([]string{}, b.Services...) // never null in JSON
		b.Keys = append([]string{}, s.GetKeys()...)
		return row[realmBody]{Name: s.GetName(), Body: b, Created: toSeconds(s.GetCreatedAt()), Generation: s.GetGeneration()}
	}

	g := &collection[realmBody]{
		path: realmsPath, list: "kerberos realms", noun: "Kerberos realm", joinsDryRun: true,
		rows: func(v *state.View, tenant string) access.Reader[row[realmBody]] {
			return rowsOf(v.KerberosRealms(tenant), line, (*state.KerberosRealm).GetName)
		},
		row: func(v *state.View, tenant, name string) (row[realmBody], bool) {
			s := v.KerberosRealm(tenant, name)
			return line(s), s != nil
		},
		check: a.checkRealm,
		put: func(_ string, in *row[realmBody], expect uint64) command.Command {
			return &command.PutKerberosRealm{Realm: in.Body.record, Expect: expect}
		},
		remove: func(r *request, name string, expect uint64) (command.Command, error) {
			return &command.DeleteKerberosRealm{Tenant: r.tenant, Name: name, Expect: expect}, nil
		},
	}

	check := endpoint{method: "POST", path: realmsPath + "/{id}/check", tenanted: true, timeout: time.Minute, serve: a.tryRealm}
	return append(g.buildEndpoints(a), check)
}

// checkRealm validates a request to save a Kerberos realm. It sets in.record to the record to be stored, with
// the keytab encrypted. It ignores the read-only field in.Keys.
func (a *api) checkRealm(r *request, name string, in *realmBody) error {
	var keytab []byte
	if in.Keytab != "" {
		var err error
		if keytab, err = base64.StdEncoding.DecodeString(in.Keytab); err != nil {
			return invalidField("keytab", "must be the keytab file in base64: base64 -w0 http.keytab")
		}
	}
	in.record = realmFields.ToRecord(in, &state.KerberosRealm{Tenant: r.tenant, Name: name})
	old := r.view.KerberosRealm(r.tenant, name)
	return a.Realms.PrepareRealm(r.view, old, in.record, keytab)
}

// tryRealm handles POST …/kerberos-realms/{id}/check, which tests the realm's configuration.
func (a *api) tryRealm(r *request) error {
	in := struct {
		Username string `json:"username,omitempty"`
		Ticket   string `json:"ticket,omitempty"`
	}{}
	if err := r.decodeOptional(&in); err != nil {
		return err
	}
	name, err := r.pathName()
	if err != nil {
		return err
	}
	s := r.view.KerberosRealm(r.tenant, name)
	if s == nil {
		return notFound("there is no such Kerberos realm")
	}
	issuer, err := a.Signing.Issuer(r.view, r.tenant)
	if err != nil {
		return err
	}
	report, err := a.Realms.CheckRealm(r.ctx, r.view, s, issuer, in.Ticket, in.Username)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, report)
}
