package adminapi

import (
	"bytes"
	"encoding/pem"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/storetag"
)

const userStoresPath = "/admin/v1/user-stores"

// storeBody is the JSON form of a user store (an LDAP directory). The bind password is write-only; if it is
// omitted, the stored password is kept.
type storeBody struct {
	DisplayName string   `json:"display_name,omitempty" store:"DisplayName"`
	Type        string   `json:"type" store:"Type"`
	Enabled     *bool    `json:"enabled,omitempty" store:"!Disabled"`
	Order       int32    `json:"order" store:"Order"`
	URLs        []string `json:"urls" store:"Urls"`
	StartTLS    bool     `json:"start_tls,omitempty" store:"StartTls"`
	ServerName  string   `json:"server_name,omitempty" store:"ServerName"`
	PEM         string   `json:"certificates,omitempty" store:"-"`

	BindDN       string `json:"bind_dn,omitempty" store:"BindDn"`
	BindPassword string `json:"bind_password,omitempty" store:"-"`

	UserBase   string   `json:"user_base" store:"UserBase"`
	UserFilter string   `json:"user_filter,omitempty" store:"UserFilter"`
	Login      []string `json:"login_attributes,omitempty" store:"LoginAttributes"`
	ID         string   `json:"id_attribute,omitempty" store:"IdAttribute"`

	GroupBase   string `json:"group_base,omitempty" store:"GroupBase"`
	GroupFilter string `json:"group_filter,omitempty" store:"GroupFilter"`
	GroupName   string `json:"group_name_attribute,omitempty" store:"GroupNameAttribute"`
	Member      string `json:"member_attribute,omitempty" store:"MemberAttribute"`
	Nesting     int32  `json:"group_nesting,omitempty" store:"Nesting"`

	ClaimMapping []claimMapping  `json:"claim_mapping,omitempty" store:"ClaimMapping"`
	RoleMapping  []claimMapping  `json:"role_mapping,omitempty" store:"RoleMapping"`
	TrustEmail   bool            `json:"trust_email,omitempty" store:"TrustEmail"`
	Timeout      clients.Seconds `json:"timeout,omitempty" store:"-"`
	Connections  int32           `json:"connections,omitempty" store:"Connections"`

	PasswordChangeURL string `json:"password_change_url,omitempty" store:"PasswordChangeUrl"`

	record *state.UserStore // built during validation
}

var storeFields = storetag.MustMap[storeBody, state.UserStore](convertClaimMappings)

func (a *api) userStoreEndpoints() []endpoint {
	line := func(s *state.UserStore) row[storeBody] {
		return row[storeBody]{Name: s.GetName(), Body: storeBodyOf(s), Created: toSeconds(s.GetCreatedAt()), Generation: s.GetGeneration()}
	}
	g := &collection[storeBody]{
		path: userStoresPath, list: "user stores", noun: "user store", joinsDryRun: true,
		rows: func(v *state.View, tenant string) access.Reader[row[storeBody]] {
			return rowsOf(v.UserStores(tenant), line, (*state.UserStore).GetName)
		},
		row: func(v *state.View, tenant, name string) (row[storeBody], bool) {
			s := v.UserStore(tenant, name)
			return line(s), s != nil
		},
		check: a.checkUserStore,
		put: func(_ string, in *row[storeBody], expect uint64) command.Command {
			return &command.PutUserStore{Store: in.Body.record, Expect: expect}
		},
		remove: func(r *request, name string, expect uint64) (command.Command, error) {
			return &command.DeleteUserStore{Tenant: r.tenant, Name: name, Expect: expect}, nil
		},
		inUse: "a Kerberos realm looks up its users in this user store; change or delete the realm first",
	}
	check := endpoint{method: "POST", path: userStoresPath + "/{id}/check", tenanted: true, timeout: time.Minute, serve: a.tryUserStore}
	return append(g.buildEndpoints(a), check)
}

// checkUserStore validates a request to save a user store, and puts the record to save in in.record. It
// encrypts the LDAP bind password.
func (a *api) checkUserStore(r *request, name string, in *storeBody) error {
	if !isValidStoreName(name) {
		return invalidField("name", "1 to 64 letters, digits, dots, hyphens and underscores: it prefixes usernames, as in CORP/alice")
	}
	s := storeFields.ToRecord(in, &state.UserStore{Tenant: r.tenant, Name: name, Timeout: int64(in.Timeout) * 1000})
	for rest := []byte(in.PEM); len(rest) > 0; {
		block, after := pem.Decode(rest)
		if block == nil || block.Type != "CERTIFICATE" {
			return invalidField("certificates", "must be certificates in PEM format: -----BEGIN CERTIFICATE-----")
		}
		s.Authorities, rest = append(s.Authorities, block.Bytes), bytes.TrimSpace(after)
	}
	old := r.view.UserStore(r.tenant, name)
	in.record = s
	return a.Directories.PrepareStore(r.view, old, s, in.BindPassword)
}

// isValidStoreName reports whether the state machine accepts name for a user store.
func isValidStoreName(name string) bool {
	for _, c := range []byte(name) {
		if !httpapi.IsNameByte(c) {
			return false
		}
	}
	return name != "" && len(name) <= 64
}

func storeBodyOf(s *state.UserStore) storeBody {
	b := storeFields.ToBody(s)
	b.Timeout = clients.Seconds(s.GetTimeout() / 1000)
	for _, der := range s.GetAuthorities() {
		b.PEM += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	return b
}

// tryUserStore handles POST …/user-stores/{id}/check, which tests each step of a login against the directory.
func (a *api) tryUserStore(r *request) error {
	in := struct {
		Username string `json:"username,omitempty"`
	}{}
	if err := r.decodeOptional(&in); err != nil {
		return err
	}
	name, err := r.pathName()
	if err != nil {
		return err
	}
	s := r.view.UserStore(r.tenant, name)
	if s == nil {
		return notFound("there is no such user store")
	}
	report, err := a.Directories.CheckStore(r.ctx, r.view, s, in.Username)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, append(report, a.NTLM.Check(r.ctx, s)...))
}
