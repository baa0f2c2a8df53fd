package fsm

import (
	"fmt"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
)

// The records and commands of the golden logs. Their bytes are frozen with those logs, so add a function rather than change one.

func roleNamed(name string) *command.PutRole {
	return &command.PutRole{Role: &state.Role{Tenant: "default", Name: name}}
}

func groupWith(name string, expect uint64, roles ...string) *command.PutGroup {
	return &command.PutGroup{Group: &state.Group{Tenant: "default", Name: name, Roles: roles}, Expect: expect}
}

func scopeFor(name string, expect uint64, roles ...string) *command.PutScope {
	return &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: name, Roles: roles}, Expect: expect}
}

func userWith(id string, roles []string, groups ...string) *command.PutUser {
	return &command.PutUser{User: &state.User{Tenant: "default", Id: id, Username: id, Key: id, Roles: roles, Groups: groups}}
}

func clientWith(id string, expect uint64, grant string, scopes ...string) *command.PutClient {
	return &command.PutClient{Client: &state.Client{
		Tenant: "default", Id: id, GrantTypes: []string{grant}, Scopes: scopes, Approval: &state.Approval{By: "ops"},
	}, Expect: expect}
}

func applicationOf(owner, id string) *command.PutApplication {
	return &command.PutApplication{Application: &state.Application{Tenant: "default", Id: id, Name: id, Owner: owner}}
}

func managerNamed(name string, expect uint64) *command.PutKeyManager {
	m := &state.KeyManager{Tenant: "default", Name: name, Type: "oidc", Issuer: "https://" + name + ".example"}
	return &command.PutKeyManager{KeyManager: m, Expect: expect}
}

func providerWith(name string, expect uint64, byName *bool, mapping ...*state.ClaimMapping) *command.PutIdentityProvider {
	return &command.PutIdentityProvider{Expect: expect, Provider: &state.IdentityProvider{
		Tenant: "default", Name: name, Id: "p-" + name, Kind: "oidc", Issuer: "https://" + name + ".example", Provision: true,
		RolesClaim: "groups", RolesByName: byName, RoleMapping: mapping,
	}}
}

func issuerWith(expect uint64, byName *bool, mapping ...*state.ClaimMapping) *command.PutTrustedIssuer {
	return &command.PutTrustedIssuer{Expect: expect, Issuer: &state.TrustedIssuer{
		Tenant: "default", Issuer: "https://ci.example", Kind: "jwt", Jwks: []byte("{}"),
		RolesClaim: "groups", RolesByName: byName, RoleMapping: mapping,
	}}
}

// apiNamed creates an API whose audience is its name.
func apiNamed(name, policy string, scopes ...string) *command.PutAPI {
	return &command.PutAPI{Api: &state.API{
		Tenant: "default", Name: name, Context: "/" + name, EveryKeyManager: true,
		Audience: []string{name}, NormalAudience: []string{name}, Subscription: policy, Scopes: scopes,
	}}
}

func versionAfter(earlier, name string, scopes ...string) *command.PutAPI {
	c := apiNamed(name, "", scopes...)
	c.Api.Succeeds = earlier
	return c
}

func grantAt(api, holder string, expect uint64, onlyScopes ...string) *command.PutSubscription {
	terms := &state.Terms{Limited: len(onlyScopes) > 0, Scopes: onlyScopes}
	return &command.PutSubscription{
		Subscription: &state.Subscription{Tenant: "default", Api: api, Holder: holder, Granted: terms}, Expect: expect, Actor: "ops",
	}
}

func blockAt(api, holder string) *command.PutSubscription {
	return &command.PutSubscription{Subscription: &state.Subscription{Tenant: "default", Api: api, Holder: holder, Blocked: true}}
}

func requestAt(api, application string, scopes ...string) *command.RequestSubscription {
	return &command.RequestSubscription{
		Tenant: "default", Api: api, Application: application, ByDeveloper: true,
		NamesScopes: len(scopes) > 0, Scopes: scopes, Actor: "dev",
	}
}

func apiKeyFor(id string, apis ...string) *command.PutAPIKey {
	return &command.PutAPIKey{Key: &state.APIKey{
		Tenant: "default", Id: id, Hash: digest(id), Application: "a1", Apis: apis, AllScopes: true,
	}}
}

func deleteAPINamed(name string) *command.DeleteAPI {
	return &command.DeleteAPI{Tenant: "default", Name: name}
}

func undeleteLatest(kind, id string) *command.Undelete {
	return &command.Undelete{Tenant: "default", RecordKind: kind, Id: id, Expect: latest}
}

func purgeLatest(kind, id string) *command.Purge {
	return &command.Purge{Tenant: "default", RecordKind: kind, Id: id, Expect: latest}
}

// edit returns c after a change.
func edit[C command.Command](c C, change func(C)) C {
	change(c)
	return c
}

func (l *goldenLog) seconds() int64 { return l.n.now / 1000 }

// changeAPI replaces an API by a changed copy of how it was last written.
func (l *goldenLog) changeAPI(name string, change func(*command.PutAPI)) {
	l.n.t.Helper()
	l.must(edit(&command.PutAPI{Api: cloneOf(l.n.storedAPI(name).AsWritten()), Expect: latest}, change))
}

func (l *goldenLog) changeUser(id string, change func(*command.PutUser)) {
	l.n.t.Helper()
	l.must(edit(&command.PutUser{User: cloneOf(recordOnly(l.n.View().User("default", id))), Expect: latest}, change))
}

func (l *goldenLog) changeClient(id string, change func(*state.Client)) {
	l.n.t.Helper()
	c := cloneOf(l.n.View().Client("default", id))
	change(c)
	l.must(&command.PutClient{Client: c, Expect: latest})
}

// expireAfter lets days pass, and removes what has expired.
func (l *goldenLog) expireAfter(days int64) {
	l.n.t.Helper()
	l.wait(days * 86_400)
	l.must(&command.Expire{UpTo: l.n.now, Limit: 1000})
}

// callsOf reports calls of the application a1 in this hour. createdAt may be 0.
func (l *goldenLog) callsOf(api string, createdAt int64, plan string, calls int64) *command.RecordCounts {
	l.reporters++
	hour := &state.UsageInterval{Start: plans.Hour.Start(l.seconds()), Accepted: calls, Plan: plan}
	change := &state.CountChange{Caller: "app/a1", Hour: hour, Plan: plan, Round: l.n.storedAPI(api).GetCreatedAt(), Calls: calls}
	return &command.RecordCounts{
		Reports: []*command.ReportRange{{Reporter: fmt.Sprint("edge/", l.reporters), Last: 1}},
		Apis:    []*command.APICounts{{Tenant: "default", Api: api, ApiCreatedAt: createdAt, Changes: []*state.CountChange{change}}},
	}
}

// decided returns the versions on which a grant of the client "app" rests now.
func (l *goldenLog) decided() *command.Decided {
	v := l.n.View()
	return &command.Decided{Client: v.Client("default", "app").GetGeneration(), Tenant: v.Tenant("default").GetGeneration(), Head: v.Head()}
}

// signIn starts a session of the user u1. login may name her login at the provider "corp".
func (l *goldenLog) signIn(id, login string) *command.PutSession {
	s := &state.Session{Tenant: "default", Id: id, User: "u1", Secret: digest(id), AuthTime: l.seconds(), ExpiresAt: l.seconds() + 7200}
	if login != "" {
		s.IdentityProvider, s.ProviderLogin, s.ConfirmedAt = "p-corp", login, l.seconds()
	}
	return &command.PutSession{Session: s, UserGeneration: recordOnly(l.n.View().User("default", "u1")).GetGeneration()}
}

// redeem starts a family of refresh tokens, the first of which is the grant's name followed by 1.
func (l *goldenLog) redeem(grant, session, login string, isOffline bool) *command.Redeem {
	a := &state.Authorization{Tenant: "default", ClientId: "app", Subject: "u1", User: "u1", Session: session, Grant: grant}
	if login != "" {
		a.Provider, a.ProviderLogin, a.ConfirmedAt = "p-corp", login, l.seconds()
	}
	return &command.Redeem{
		ValueKind: "code", ValueId: grant, ValueExpiresAt: l.seconds() + 60, RevokeOnReuse: true, Authorization: a, Decided: l.decided(),
		Family: &state.RefreshFamily{
			Id: grant, Hash: digest(grant + "1"), ExpiresAt: l.seconds() + 3600, EndsAt: l.seconds() + 86_400, Offline: isOffline,
		},
	}
}

func (l *goldenLog) rotate(grant, from, to string, grace int64) *command.RotateRefresh {
	return &command.RotateRefresh{
		Tenant: "default", Family: grant, Presented: digest(grant + from), Next: digest(grant + to), Successor: []byte(to),
		Grace: grace * 1000, ExpiresAt: l.seconds() + 3600, Decided: l.decided(),
	}
}
