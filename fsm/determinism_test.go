package fsm

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// commandGen generates random commands, some of them invalid. It uses few names, so that commands affect each
// other.
type commandGen struct {
	*rapid.T
	// anyGrouping limits generations to those that mean the same however the commands are put into entries.
	anyGrouping bool
}

func (d commandGen) pick(label string, from ...string) string {
	return rapid.SampledFrom(from).Draw(d.T, label)
}

func (d commandGen) tenant() string {
	return d.pick("tenant", "default", "default", "default", "t2", "")
}
func (d commandGen) id() string {
	return d.pick("id", "a", "a", "b", "b", "c", "", strings.Repeat("x", maxPart+1))
}
func (d commandGen) flag(label string) bool { return rapid.Bool().Draw(d.T, label) }

// generation draws 0 or an index that may or may not match.
func (d commandGen) generation() uint64 {
	if d.anyGrouping {
		return rapid.SampledFrom([]uint64{0, 0, 0, 1}).Draw(d.T, "generation") // 1 is the bootstrap
	}
	return d.smallNumber()
}

func (d commandGen) smallNumber() uint64 { return rapid.Uint64Range(0, 14).Draw(d.T, "number") }

// expiry draws a time in seconds that is near the test's clock or overflows.
func (d commandGen) expiry() int64 {
	return rapid.OneOf(rapid.Int64Range(seconds(-100), seconds(400)), rapid.SampledFrom([]int64{-1, 0, 1<<63 - 1})).Draw(d.T, "end")
}

func (d commandGen) command() command.Command {
	tenant, id := d.tenant(), d.id()
	switch rapid.IntRange(1, 53).Draw(d.T, "kind") {
	case 1:
		return bootstrap()
	case 2:
		if d.flag("reserve") {
			return &command.ReserveKey{}
		}
		return &command.TermStart{Node: id, Term: d.smallNumber()}
	case 3:
		return &command.ClockAdvance{To: rapid.Int64Range(t0-1000, t0+200_000).Draw(d.T, "to")}
	case 4:
		if d.flag("continue") {
			return &command.ContinueMigration{}
		}
		return &command.SetFeatureLevel{Level: rapid.Uint32Range(0, command.Level).Draw(d.T, "level")}
	case 5:
		if d.flag("resume") {
			return &command.ResumeCopy{}
		}
		return &command.SetIssuer{Issuer: d.pick("issuer", "", "https://a", "https://b"), Fixed: d.flag("fixed")}
	case 6:
		if d.flag("a second tenant") {
			return d.tenantCommand(id)
		}
		return &command.PutTenant{Expect: d.generation(), Tenant: &state.Tenant{Id: tenant, Disabled: d.flag("disabled"),
			Settings: &state.TenantSettings{AccessTokenLifetime: rapid.Int64Range(-1, 9000).Draw(d.T, "lifetime")}}}
	case 7, 8:
		return &command.PutClient{Expect: d.generation(), Client: &state.Client{Tenant: tenant, Id: id,
			Disabled: d.flag("disabled"), RedirectUris: []string{d.pick("redirect", "https://a/", "a.b:/", "a.b:/2")},
			Secrets: make([]*state.SecretHash, rapid.IntRange(0, 2).Draw(d.T, "secrets"))}}
	case 9:
		if d.flag("leaked") {
			return &command.EndLeakedSecrets{Tenant: tenant, ClientId: id, Expect: d.generation()}
		}
		return &command.DeleteClient{Tenant: tenant, Id: id, Expect: d.generation()}
	case 10:
		return &command.IssueOpaque{Hash: digest(d.pick("token", "1", "2", "3")), ClientGeneration: d.generation(), TenantGeneration: 1,
			Token: &state.OpaqueToken{Tenant: tenant, Id: id, ClientId: d.id(), ExpiresAt: d.expiry()}}
	case 11, 12:
		return &command.Revoke{Tenant: tenant, KeyManager: d.pick("key manager", "", "", "okta"),
			TargetKind: d.pick("kind of target", "token", "client", "key", "subject", "no such"),
			Target:     id, IssuedBefore: max(0, d.expiry()), ExpiresAt: d.expiry()}
	case 13, 14:
		return &command.Consume{Tenant: tenant, ValueKind: d.pick("value kind", "code", "jti"), Id: id, ExpiresAt: d.expiry()}
	case 15:
		return &command.PutSigningKey{
			Key: signingKey(id, d.pick("alg", "ES256", "EdDSA")), Follows: d.pick("follows", "", "", "a", "b"),
		}
	case 16:
		if d.flag("emergency") {
			c := replacement(signingKey(id, d.pick("alg", "ES256", "EdDSA")))
			c.Tenant = tenant
			return c
		}
		return &command.RotateSigningKey{
			Tenant: tenant, Alg: "ES256", To: id, RevokeOld: d.flag("revoke old"), LongestLifetime: rapid.Int64Range(-1, 60).Draw(d.T, "longest"),
		}
	case 17:
		if d.flag("note") {
			return &command.NoteKeySetUse{Tenant: tenant, Fetched: d.flag("fetched"), ClientAlg: d.pick("alg", "", "EdDSA")}
		}
		return &command.DropSigningKey{Tenant: tenant, Id: id, Unused: d.flag("unused"), KeepSigner: d.flag("keep signer")}
	case 18:
		if d.flag("reseal") {
			return &command.ResealKeys{SealCheck: []byte(d.pick("check", "", id)), Keys: []*command.ResealedKey{
				{Name: id, Version: 1, Tenant: tenant, Id: id, Previous: digest(d.pick("previous", id, "sealed "+id)), Sealed: []byte("anew")},
			}}
		}
		if d.flag("rotate") {
			return &command.RotateClusterKey{
				RetireOld: d.flag("retire"), Key: &state.ClusterKey{Name: id, Version: uint32(d.smallNumber() % 4), Sealed: []byte(id)},
			}
		}
		return &command.PutClusterKey{
			NewVersion: d.flag("new"), Key: &state.ClusterKey{Name: id, Version: uint32(d.smallNumber() % 3), Sealed: []byte(id)},
		}
	case 19:
		if d.flag("bin") {
			return d.binCommand(tenant, id)
		}
		return d.member(id)
	case 20:
		gateway := &state.Gateway{Id: id, Credential: digest(d.pick("credential", "1", "2"))}
		return &command.PutGateway{Gateway: gateway, Expect: d.generation() % 3}
	case 21:
		return d.gateway(id)
	case 22:
		if d.flag("backup") {
			return &command.RecordBackup{Backup: &state.StoredBackup{TakenAt: 1000 * int64(d.smallNumber()), Node: d.pick("node", "", id)}}
		}
		return &command.PutAdminToken{Hash: digest(id), Token: &state.AdminToken{Id: id, BackupOnly: d.flag("backup only")}}
	case 33, 34, 35, 36:
		return d.login(tenant)
	case 24, 25, 26:
		return d.grant(tenant, id)
	case 39, 40, 41, 42:
		return d.pendingRequest(tenant, id)
	case 27:
		u := testUser(d.pick("user id", "u", "u1"), d.pick("user name", "alice", "bob"))
		u.Tenant = tenant
		u.Disabled = d.flag("disabled")
		u.EmailKey = d.pick("address", "", "a@example.com", "b@example.com")
		c := &command.PutUser{User: u, Expect: d.generation(), EndLogins: d.flag("end logins"), RevokeUntil: max(0, d.expiry()>>12)}
		if kind := d.pick("first credential", "", "", "", "totp", "passkey"); kind != "" {
			c.Credentials = []*state.Credential{testCredential(u.GetId(), "l1", kind)}
			c.Credentials[0].Tenant = tenant
		}
		return c
	case 28:
		if d.flag("delete") {
			return &command.DeleteUser{Tenant: tenant, Id: "u", Expect: d.generation() % 2}
		}
		return attemptCommand(d.pick("user id", "u", "u1"), d.flag("ok"))
	case 29, 30, 31:
		return d.registry(tenant, id)
	case 32:
		return d.registration(tenant, id)
	case 37, 38:
		return d.issuer(tenant)
	case 43, 44, 45:
		return d.keyManager(tenant)
	case 49, 50:
		return d.audit(tenant)
	case 51, 52, 53:
		return d.agent(tenant, id)
	case 46, 47:
		return d.directory(tenant)
	case 48:
		return d.provider(tenant)
	default:
		return &command.Expire{UpTo: rapid.Int64Range(-1, t0+500_000).Draw(d.T, "up to"), Limit: rapid.Uint32Range(0, 4).Draw(d.T, "limit")}
	}
}

func (d commandGen) registration(tenant, id string) command.Command {
	token, hash := d.pick("initial token", "1", "2"), digest(d.pick("initial token hash", "1", "1", "2"))
	switch rapid.IntRange(0, 7).Draw(d.T, "registration command") {
	case 6:
		return documentTenant(d.generation(), d.pick("document host", "*", "a", "b"))
	case 7:
		c := documentCommand("https://"+id+"/c", d.generation())
		c.Revoke = d.flag("revoke")
		return c
	case 0:
		return &command.DeleteInitialAccessToken{Tenant: tenant, Id: token}
	case 1, 2:
		return &command.PutInitialAccessToken{Token: &state.InitialAccessToken{Tenant: tenant, Id: token, Hash: hash,
			ExpiresAt: d.expiry(), UsesLeft: rapid.Uint32Range(0, 2).Draw(d.T, "uses"), Unlimited: d.flag("unlimited")}}
	case 3:
		return &command.UseClient{Tenant: tenant, Id: id, Until: d.expiry()}
	default:
		return &command.RegisterClient{Token: token, Hash: hash, Limit: rapid.Uint64Range(0, 2).Draw(d.T, "limit"),
			Client: &state.Client{Tenant: tenant, Id: id, SelfRegistered: true, Disabled: d.flag("disabled"), UnusedUntil: d.expiry()}}
	}
}

func (d commandGen) issuer(tenant string) command.Command {
	iss := d.pick("trusted issuer", "https://a", "https://b", "")
	if d.flag("has a subject") {
		return &command.ClaimSubject{Tenant: tenant, Subject: d.pick("subject", "job", ""), Issuer: iss}
	}
	if d.flag("is given a subject") {
		return &command.AssignSubject{Tenant: tenant, Subject: d.pick("subject", "job", ""), Issuer: iss}
	}
	if d.flag("no longer trusted") {
		return &command.DeleteTrustedIssuer{Tenant: tenant, Issuer: iss, Expect: d.generation() % 2}
	}
	return &command.PutTrustedIssuer{Expect: d.generation(),
		Issuer: &state.TrustedIssuer{Tenant: tenant, Issuer: iss, Disabled: d.flag("disabled"),
			MaxLife: rapid.Int64Range(-1, 600).Draw(d.T, "max life")}}
}

// audit draws a command that writes to the audit log.
func (d commandGen) audit(tenant string) command.Command {
	row := []byte(d.pick("row", `{"actor":"a"}`, `{"actor":"b"}`, "{}", ""))
	switch rapid.IntRange(0, 5).Draw(d.T, "audit command") {
	case 4:
		return &command.IndexAudit{Tenant: tenant, UpTo: rapid.Uint64Range(0, 4).Draw(d.T, "up to")}
	case 5:
		return &command.TrimAudit{Tenant: state.AuditFeed, UpTo: rapid.Uint64Range(0, 4).Draw(d.T, "up to")}
	case 0:
		return &command.TrimAudit{Tenant: tenant, UpTo: rapid.Uint64Range(0, 4).Draw(d.T, "up to")}
	case 1:
		return &command.AppendAudit{Tenant: tenant, Rows: [][]byte{row, row}}
	default:
		c, err := command.WithAudit(tenant, row, &command.PutRole{Role: &state.Role{Tenant: tenant, Name: "r"}, Expect: d.generation() % 2})
		if err != nil {
			d.Fatal(err)
		}
		return c
	}
}

// keyManager draws a command that changes key managers or APIs.
func (d commandGen) keyManager(tenant string) command.Command {
	name, id := d.pick("key manager", "m1", "m2"), rapid.Uint64Range(0, 6).Draw(d.T, "key manager id")
	switch rapid.IntRange(0, 12).Draw(d.T, "key manager command") {
	case 7, 8, 9, 10, 11, 12:
		return d.application(tenant, name, id)
	case 0:
		return &command.DeleteKeyManager{Tenant: tenant, Name: name, Force: d.flag("force")}
	case 1:
		return &command.PutKeyManagerKeys{Keys: &state.KeyManagerKeys{Tenant: tenant, Name: name, Id: id, Jwks: []byte("{}")}}
	case 2, 3:
		return &command.PutAPI{
			Expect: d.generation() % 3, Api: &state.API{
				Tenant: tenant, Name: d.pick("api", "a1", "a2"), KeyManagers: []*state.KeyManagerRef{{Name: name, Id: id}},
				Subscription: d.pick("policy", "", state.SelfService, state.Open),
			},
		}
	case 4:
		return &command.DeleteAPI{Tenant: tenant, Name: d.pick("api", "a1", "a2")}
	default:
		return &command.PutKeyManager{Expect: d.generation() % 3,
			KeyManager: &state.KeyManager{Tenant: tenant, Name: name, Type: "oidc", Global: d.flag("global"), MaxTokenLifetime: int64(id),
				Issuer: d.pick("its issuer", "", "https://a", "https://b")}}
	}
}

// directory draws a command that changes user stores or realms.
func (d commandGen) directory(tenant string) command.Command {
	name := d.pick("user store", "CORP", "corp", "lab")
	switch rapid.IntRange(0, 4).Draw(d.T, "directory command") {
	case 0:
		return &command.DeleteUserStore{Tenant: tenant, Name: name, Expect: d.generation() % 3}
	case 1:
		return &command.DeleteKerberosRealm{Tenant: tenant, Name: name}
	case 2:
		return &command.PutKerberosRealm{
			Expect: d.generation() % 3, Realm: &state.KerberosRealm{Tenant: tenant, Name: name, Id: "r1", UserStore: d.pick("its store", "", "lab")},
		}
	default:
		return &command.PutUserStore{Expect: d.generation() % 3, Store: &state.UserStore{Tenant: tenant, Name: name, Id: "s1", Type: "ldap"}}
	}
}

// application draws a command that changes applications, their keys or their pending changes.
func (d commandGen) application(tenant, manager string, managerID uint64) command.Command {
	id, key := d.pick("application", "a1", "a2"), d.pick("application's key", "a", "b", "k1")
	partner := d.pick("shared with", "t2", "default", "")
	shareState := d.pick("share", state.ShareOffered, state.ShareActive, state.ShareEnded)
	if d.flag("resident") {
		manager, managerID = state.ResidentKeyManager, 0
	}

	switch rapid.IntRange(0, 15).Draw(d.T, "application command") {
	case 11, 12, 13:
		return d.subscription(tenant, id)
	case 14, 15:
		return &command.RevokeApplicationKey{Tenant: tenant, Application: id, KeyId: key, ByDeveloper: d.flag("by its developer")}
	case 9:
		return &command.PutAPIKey{
			Key: &state.APIKey{
				Tenant: tenant, Id: key, Hash: digest(key), Application: id, AllScopes: d.flag("all scopes"), Replaces: d.pick("replaced key", "", "a"),
			},
		}
	case 10:
		return &command.ReviewAPIKeys{Tenant: tenant, Limit: 1}
	case 0:
		return &command.DeleteApplication{Tenant: tenant, Id: id}
	case 1:
		return &command.DeleteApplicationKey{Tenant: tenant, Application: id, Id: key}
	case 2:
		return &command.DecideShare{Owner: tenant, Application: id, Tenant: partner, State: shareState}
	case 3:
		return &command.PutPendingChange{
			Expect: d.generation(), Change: &state.PendingChange{Tenant: tenant, Application: id, KeyId: key, NextAt: t0},
		}
	case 4:
		return &command.DeletePendingChange{Tenant: tenant, Application: id, KeyId: key}
	case 5, 6:
		k := applicationKey(key, manager, managerID)
		k.Tenant = tenant
		k.Application = id
		k.Mapped = d.flag("mapped")
		return &command.PutApplicationKey{Key: k, Expect: d.generation() % 3}
	default:
		a := sharedApplication(id, partner, shareState)
		a.Tenant = tenant
		return &command.PutApplication{Application: a, Expect: d.generation() % 3, Limit: uint32(d.smallNumber() % 3)}
	}
}

func (d commandGen) subscription(tenant, application string) command.Command {
	api, holder := d.pick("api", "a1", "a2"), d.pick("holder", "app/"+application, "0/a", "3/a", "")
	switch d.pick("subscription command", "request", "decide", "delete", "continue") {
	case "continue":
		return &command.ContinueAPIChange{Tenant: tenant, Api: api}
	case "request":
		return &command.RequestSubscription{Tenant: tenant, Api: api, Application: application, SandboxOnly: d.flag("sandbox only")}
	case "decide":
		c := decision(d.pick("state", state.SubscriptionActive, state.SubscriptionBlocked, ""), d.flag("sandbox only"), d.generation())
		c.Subscription.Tenant = tenant
		c.Subscription.Api = api
		c.Subscription.Holder = holder
		return c
	}
	return &command.DeleteSubscription{Tenant: tenant, Api: api, Holder: holder, BySubscriber: d.flag("by its subscriber")}
}

// provider draws a command that changes identity providers, service providers, cross-app access or ownership.
func (d commandGen) provider(tenant string) command.Command {
	name := d.pick("provider", "corp", "lab")
	if d.flag("plans") {
		return d.plan(tenant)
	}
	if d.flag("scim") {
		return d.scim(tenant, name)
	}

	switch rapid.IntRange(0, 12).Draw(d.T, "provider command") {
	case 11, 12:
		return d.webhook(tenant, name)
	case 10:
		return useOf(d.pick("used client", "a", "b", ""), t0, d.pick("used credential", "s1", "k1"), d.expiry())
	case 8:
		return &command.PutOwnership{Expect: d.generation() % 3, Ownership: ownership("Role/" + name)}
	case 9:
		return &command.DeleteOwnership{Tenant: tenant, Name: "Role/" + name}
	case 5:
		return &command.PutCrossAppRule{Expect: d.generation() % 3, Rule: crossAppRule(name, d.pick("rule's client", "a", "b"))}
	case 6:
		return &command.DeleteCrossAppRule{Tenant: tenant, Name: name}
	case 7:
		return idJAGRouteCommand()
	case 0:
		return &command.DeleteIdentityProvider{Tenant: tenant, Name: name, Expect: d.generation() % 3}
	case 1:
		return &command.DeleteServiceProvider{Tenant: tenant, EntityId: name}
	case 2:
		return &command.PutServiceProvider{
			Expect: d.generation() % 3, Provider: &state.ServiceProvider{Tenant: tenant, EntityId: name, Metadata: []byte("m")},
		}
	default:
		return &command.PutIdentityProvider{
			Expect: d.generation() % 3, Provider: &state.IdentityProvider{Tenant: tenant, Name: name, Id: "p1", Kind: "saml", Issuer: "urn:x"},
		}
	}
}

func (d commandGen) grant(tenant, id string) command.Command {
	decided := &command.Decided{
		Client: d.generation(), Tenant: 1, Issuer: rapid.Uint64Range(0, 1).Draw(d.T, "issuer's generation") * d.generation(),
	}
	family := d.pick("family", "g1", "g2")
	token := func() []byte { return digest(d.pick("refresh token", "1", "2", "3")) }

	switch rapid.IntRange(0, 4).Draw(d.T, "grant command") {
	case 0:
		return &command.EndGrant{Tenant: tenant, ClientId: id, Grant: family}
	case 1:
		return &command.RotateRefresh{Tenant: tenant, Family: family, Presented: token(), Next: token(), Successor: []byte("s"),
			Grace: rapid.Int64Range(-1, 60_000).Draw(d.T, "grace"), ExpiresAt: d.expiry(), Decided: decided, BySession: d.flag("by session"),
			Provisional: d.flag("provisional")}
	case 2:
		return &command.ConfirmRefresh{Tenant: tenant, Family: family, Number: rapid.Uint64Range(1, 3).Draw(d.T, "number"),
			Grace: rapid.Int64Range(-1, 60_000).Draw(d.T, "grace")}
	default:
		c := &command.Redeem{ValueKind: d.pick("value kind", "", "code"), ValueId: id, ValueExpiresAt: d.expiry(),
			RevokeOnReuse: d.flag("revoke"), Decided: decided,
			Authorization: &state.Authorization{
				Tenant: tenant, ClientId: id, Grant: family, User: d.pick("user", "", "u"), Sector: d.pick("sector",
					"", "s"), Subject: "u", Issuer: d.pick("vouched", "", "https://a"),
			}}
		if d.flag("refresh") {
			c.Family = &state.RefreshFamily{Id: family, Hash: token(), ExpiresAt: d.expiry(), EndsAt: max(0, d.expiry()), Offline: d.flag("offline")}
		}
		return c
	}
}

func (d commandGen) registry(tenant, id string) command.Command {
	names := func(label string) []string {
		return rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c"}), 0, 2).Draw(d.T, label)
	}
	switch rapid.IntRange(0, 7).Draw(d.T, "registry command") {
	case 0, 1:
		return &command.PutRole{Role: &state.Role{Tenant: tenant, Name: id}, Expect: d.generation()}
	case 2:
		return &command.DeleteRole{Tenant: tenant, Name: id, Expect: d.generation(), Force: d.flag("force")}
	case 3:
		return &command.PutGroup{Group: &state.Group{Tenant: tenant, Name: id, Roles: names("roles")}, Expect: d.generation()}
	case 4:
		if d.flag("release scope") {
			return &command.ReleaseScope{Tenant: tenant, Name: id}
		}
		if d.flag("release") {
			return &command.ReleaseHolders{Tenant: tenant, Name: id, IsGroup: d.flag("group")}
		}
		return &command.DeleteGroup{Tenant: tenant, Name: id, Expect: d.generation()}
	case 5, 6:
		return &command.PutScope{
			Scope: &state.Scope{Tenant: tenant, Name: id, Roles: names("roles"), Includes: names("includes")}, Expect: d.generation(),
		}
	default:
		return &command.DeleteScope{Tenant: tenant, Name: id, Expect: d.generation()}
	}
}

// pendingRequest draws a command that changes device or CIBA requests.
func (d commandGen) pendingRequest(tenant, id string) command.Command {
	hash := d.pick("waiting", "w1", "w2")
	a := testAuthorization(d.pick("family", "g1", "g2"))
	a.Tenant = tenant
	a.ClientId = id
	a.User = d.pick("owner", "a", "b", "u")
	a.Session = d.pick("login id", "l1", "l2")
	if d.flag("deny") {
		a = nil
	}

	switch rapid.IntRange(0, 5).Draw(d.T, "waiting command") {
	case 0:
		c := startDevice(hash, d.pick("user code", "B", "C", ""))
		c.Request.Tenant = tenant
		c.Request.ClientId = id
		c.Request.ClientGeneration = d.generation()
		c.Request.ExpiresAt = d.expiry()
		return c
	case 1:
		return &command.DecideDevice{Tenant: tenant, Hash: digest(hash), Authorization: a}
	case 2:
		return &command.PollDevice{Tenant: tenant, Hash: digest(hash), Node: id, Quick: d.flag("quick")}
	case 3:
		c := startBackchannel(hash)
		c.Request.Tenant = tenant
		c.Request.ClientId = id
		c.Request.ClientGeneration = d.generation()
		c.Request.ExpiresAt = d.expiry()
		c.Request.User = d.pick("owner", "u", "u1")
		return c
	case 4:
		return &command.DecideBackchannel{Tenant: tenant, User: d.pick("owner", "u", "u1"), Hash: digest(hash), Authorization: a}
	default:
		return &command.PollBackchannel{Tenant: tenant, Hash: digest(hash), Node: id, Quick: d.flag("quick")}
	}
}

// login draws a command that changes sessions, consents or credentials.
func (d commandGen) login(tenant string) command.Command {
	id, owner := d.pick("login id", "l1", "l2"), d.pick("owner", "a", "b", "u")
	switch rapid.IntRange(0, 10).Draw(d.T, "login command") {
	case 8, 9, 10:
		return d.signal(tenant, owner, id)
	case 0:
		m := testSession(id, d.pick("secret", "1", "2"))
		m.Tenant = tenant
		m.User = owner
		m.ExpiresAt = d.expiry()
		return &command.PutSession{Session: m, Expect: d.generation(), UserGeneration: d.generation()}
	case 1:
		return &command.EndSession{Tenant: tenant, Id: id}
	case 2:
		return &command.PutConsent{
			Consent: &state.Consent{Tenant: tenant, User: owner, ClientId: d.id(), Scopes: []string{"read"}}, Expect: d.generation(),
		}
	case 3:
		return &command.DeleteConsent{Tenant: tenant, User: owner, ClientId: d.id(), Families: []string{"g1", "g2"}}
	case 4:
		m := testCredential(owner, id, d.pick("kind of credential", "totp", "passkey", "recovery", "no such"))
		m.Tenant = tenant
		return &command.PutCredential{
			Credential: m, Replaces: d.pick("replaces", "", "", "l1", "l2"), Challenge: d.pick("challenge", "",
				"c1"), ChallengeEndsAt: d.expiry(), First: d.flag("first"),
		}
	case 5:
		return &command.DeleteCredential{Tenant: tenant, User: owner, Id: id}
	case 6:
		c := joinSession(id, d.pick("application", "urn:a", "urn:b"))
		c.Tenant = tenant
		return c
	default:
		return &command.UseCredential{
			Tenant: tenant, User: owner, Id: id, Counter: d.smallNumber(), Public: []byte("{}"),
			Challenge: d.pick("challenge", "", "c1"), ChallengeEndsAt: d.expiry(), Attempts: d.pick("attempts", "", "factor"),
		}
	}
}

func (d commandGen) gateway(id string) command.Command {
	switch d.pick("change", "record", "write off", "lose", "delete") {
	case "record":
		status := d.pick("status", state.InstanceActive, state.InstanceClosed, state.InstanceSignedOff, "")
		return &command.PutGatewayInstance{Instance: &state.GatewayInstance{Id: id, Gateway: id, Start: d.smallNumber() % 2, Status: status}}
	case "write off":
		return &command.WriteOffGatewayInstance{Records: []string{id}}
	case "lose":
		if !d.anyGrouping { // events have a time only once their entry is applied
			return &command.ReportLostHistory{Seq: d.smallNumber(), Hash: digest(id)[:state.SpanHashSize]}
		}
	}
	return &command.DeleteGateway{Id: id}
}

func (d commandGen) member(id string) command.Command {
	n := &state.Node{Id: id, PublicKey: digest(d.pick("node key", "1", "2")), NonVoter: d.flag("non-voter")}
	switch rapid.IntRange(0, 3).Draw(d.T, "member command") {
	case 0:
		return &command.PutJoinToken{
			Hash: digest(d.pick("join token", "1", "2")), Token: &state.JoinToken{
				ExpiresAt: t0 + rapid.Int64Range(-1, 300_000).Draw(d.T, "ends"), NonVoter: d.flag("non-voters only"),
			},
		}
	case 1:
		return &command.Join{Hash: digest(d.pick("join token", "1", "2")), Node: n}
	case 2:
		return &command.PutNode{Node: n}
	default:
		return &command.RemoveNode{Id: id}
	}
}

// entry draws an encoded entry. The leader's clock may jump, keys and bodies may repeat, and the epoch may be
// stale.
func (d commandGen) entry(t testing.TB, epoch uint64) []byte {
	h := command.Header{
		Stamp:   t0 + rapid.OneOf(rapid.Int64Range(0, 200_000), rapid.SampledFrom([]int64{-t0, -1 << 62, 1<<63 - 1 - t0})).Draw(d.T, "stamp"),
		Elapsed: rapid.SampledFrom([]uint64{0, 5, 1000, 1<<64 - 1}).Draw(d.T, "elapsed"),
		Epoch:   epoch,
	}
	if rapid.IntRange(0, 9).Draw(d.T, "old epoch") == 0 {
		h.Epoch--
	}
	var envelopes [][]byte
	for range rapid.IntRange(1, 6).Draw(d.T, "commands") {
		envelopes = append(envelopes, mustEncode(t, d.command(),
			key(fmt.Sprint(rapid.IntRange(0, 30).Draw(d.T, "key"))), [8]byte{rapid.ByteRange(0, 1).Draw(d.T, "body")}, d.flag("remember")))
	}
	return entry(h, envelopes...)
}

// bootstrapEntry returns the entry that bootstraps a test cluster.
func bootstrapEntry(t testing.TB) []byte { return bootstrapEntryAtLevel(t, command.Level) }

func bootstrapEntryAtLevel(t testing.TB, level uint32) []byte {
	return entry(command.Header{Stamp: t0}, mustEncode(t, bootstrapAtLevel(level), key("boot"), [8]byte{}, false))
}

// checkFromEachLevel checks a property of logs that begin at the newest level, and of older ones, which may rise on the way.
func checkFromEachLevel(t *testing.T, property func(rt *rapid.T, first []byte)) {
	for level := uint32(1); level <= command.Level; level++ {
		t.Run(fmt.Sprint("from level ", level), func(t *testing.T) {
			rapid.Check(t, func(rt *rapid.T) { property(rt, bootstrapEntryAtLevel(t, level)) })
		})
	}
}

// newMemoryNode opens a node whose store is in memory; only CURRENT is on disk.
func newMemoryNode(rt *rapid.T, t testing.TB) *testNode {
	dir, err := os.MkdirTemp(t.TempDir(), "")
	require.NoError(rt, err)
	o := smallStoreOptions()
	o.FS = vfs.NewMem()
	n := &testNode{t: t, dir: dir, opts: o, now: t0}
	require.NoError(rt, n.open())
	rt.Cleanup(func() { _ = n.Kill() })
	return n
}

// TestEqualEntriesGiveEqualStates checks that two nodes that apply the same entries have the same results,
// chain, counters and checksum (I4). Their memory must match the store. The clock, head and
// epoch must never decrease (I5). A third node restored from a snapshot must be identical.
func TestEqualEntriesGiveEqualStates(t *testing.T) {
	t.Parallel()
	checkFromEachLevel(t, func(rt *rapid.T, first []byte) {
		a, b := newMemoryNode(rt, t), newMemoryNode(rt, t)
		a.applyRaw(first)
		b.applyRaw(first)

		for range rapid.IntRange(1, 12).Draw(rt, "entries") {
			before := a.View()
			data := commandGen{T: rt}.entry(t, before.Epoch())
			ra, rb := a.applyRaw(data), b.applyRaw(bytes.Clone(data))

			require.True(rt, slices.Equal(ra, rb), "results %v and %v", ra, rb)
			require.Equal(rt, b.View().Applied(), a.View().Applied(), "the nodes part at entry %d", a.index)
			require.Equal(rt, b.View().Counters(), a.View().Counters())
			require.NoError(rt, a.View().CheckMemory())
			require.NoError(rt, a.View().CheckLookups())

			after := a.View()
			require.GreaterOrEqual(rt, after.Clock(), before.Clock(), "the clock")
			require.GreaterOrEqual(rt, after.Head(), before.Head(), "the head")
			require.GreaterOrEqual(rt, after.Epoch(), before.Epoch(), "the epoch")
			require.LessOrEqual(rt, after.Counters().Floor, after.Head(), "the floor")
			checkSeqs(rt, ra, before.Head())
		}

		require.Equal(rt, b.mustChecksum(), a.mustChecksum(), "the checksums differ")
		checkKeys(rt, a.View())

		c := newMemoryNode(rt, t)
		c.mustRestore(bytes.NewReader(a.snapshot()))
		require.Equal(rt, a.mustChecksum(), c.mustChecksum(), "the restored state is another")
		require.Equal(rt, a.View().Applied(), c.View().Applied(), "the restored state is another")
	})
}

// checkSeqs checks that the head never decreases and that no sequence number exceeds it.
func checkSeqs(rt *rapid.T, results []command.Result, head uint64) {
	for _, r := range results {
		require.GreaterOrEqual(rt, r.Head, head)
		require.LessOrEqual(rt, r.Seq, r.Head)
		head = r.Head
	}
}

// checkKeys checks that each tenant and algorithm has at most one active key and one next key. An algorithm has no
// active key while its first one is being published, or after its last use.
func checkKeys(rt *rapid.T, v *state.View) {
	count := map[string]int{}
	for _, k := range v.SigningKeys("") {
		if k.GetStatus() == statusActive || k.GetStatus() == statusNext {
			count[k.GetTenant()+" "+k.GetAlg()+" "+k.GetStatus()]++
		}
	}
	for name, n := range count {
		require.Equal(rt, 1, n, "signing keys that are %s", name)
	}
}

// TestReplayAfterACrashGivesTheSameState kills a node at random entries without a flush and replays the whole log.
// The final state must match a node that never crashed.
func TestReplayAfterACrashGivesTheSameState(t *testing.T) {
	t.Parallel()
	checkFromEachLevel(t, func(rt *rapid.T, first []byte) {
		steady, falling := newMemoryNode(rt, t), newMemoryNode(rt, t)
		log := [][]byte{first}
		steady.applyRaw(log[0])
		falling.applyRaw(log[0])

		for range rapid.IntRange(1, 12).Draw(rt, "entries") {
			data := commandGen{T: rt}.entry(t, steady.View().Epoch())
			log = append(log, data)
			steady.applyRaw(data)
			falling.applyRaw(data)

			switch rapid.IntRange(0, 5).Draw(rt, "what happens") {
			case 0:
				require.NoError(rt, falling.Flush())
			case 1:
				require.NoError(rt, falling.Kill())
				require.NoError(rt, falling.open())
				for i, again := range log {
					falling.Apply(uint64(i+1), 1, again)
				}
				falling.index = uint64(len(log))
			}

			require.NoError(rt, falling.haltedBy())
			if falling.View().Applied() != steady.View().Applied() {
				rt.Fatalf("entry %d: position %+v after the replay, want %+v", len(log), falling.View().Applied(), steady.View().Applied())
			}
		}

		require.NoError(rt, falling.View().CheckMemory())
		require.Equal(rt, steady.mustChecksum(), falling.mustChecksum(), "the checksums differ")
	})
}

// TestReplayAfterAPowerLossGivesTheSameChain checks that the store reopens after a crash at an applied entry no
// older than the last flush. Replaying the log must give the same chain.
func TestReplayAfterAPowerLossGivesTheSameChain(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashableMem()
	o := smallStoreOptions()
	o.FS = disk
	n := openNodeIn(t, t.TempDir(), o)
	log := [][]byte{bootstrapEntry(t)}
	n.applyRaw(log[0])

	flushed := uint64(0)
	for i := range 40 {
		data := entry(n.header(),
			mustEncode(t, &command.Consume{Tenant: "default", ValueKind: "code", Id: fmt.Sprint(i), ExpiresAt: seconds(500)},
				key(fmt.Sprint(i)), [8]byte{}, false))
		log = append(log, data)
		n.applyRaw(data)

		if i%7 == 3 {
			require.NoError(t, n.Flush())
			flushed = n.index
		}

		if i%5 != 3 {
			continue
		}
		o.FS = disk.CrashClone(vfs.CrashCloneCfg{})
		again := openNodeIn(t, n.dir, o) // CURRENT is on the real disk and stays
		require.GreaterOrEqual(t, again.index, flushed, "opens at entry %d, though %d was flushed", again.index, flushed)

		for j, data := range log {
			again.Apply(uint64(j+1), 1, data)
		}
		require.NoError(t, again.haltedBy())
		require.Equal(t, n.View().Applied(), again.View().Applied(), "after the power loss at entry %d the replay ends elsewhere", n.index)
		require.Equal(t, n.mustChecksum(), again.mustChecksum())
	}
}

func (d commandGen) binCommand(tenant, id string) command.Command {
	kind := d.pick("kind", append(state.BinKinds(), "role")...)
	if d.flag("purge") {
		return &command.Purge{Tenant: tenant, RecordKind: kind, Id: id, Expect: d.generation()}
	}
	return &command.Undelete{Tenant: tenant, RecordKind: kind, Id: id, Expect: d.generation(), Limit: uint32(d.smallNumber() % 3)}
}

// plan draws a command for plans or counts.
func (d commandGen) plan(tenant string) command.Command {
	plan := testPlan(d.pick("plan", "gold", "free"))
	plan.Tenant = tenant
	switch d.pick("plan command", "put", "delete", "offer", "reset", "record") {
	case "put":
		return &command.PutPlan{Plan: plan, Expect: d.generation() % 3}
	case "delete":
		return &command.DeletePlan{Tenant: tenant, Name: plan.GetName()}
	case "offer":
		api := apiWithPlans(plan.GetName())
		api.Tenant = tenant
		return &command.PutAPI{Api: api}
	case "reset":
		return &command.ResetCount{Tenant: tenant, Api: d.pick("api", "metered", "closed"), Holder: "app/a1"}
	}
	after := d.generation() % 3
	c := recordCalls(after, after+1, callsAt(d.expiry(), 5))
	c.Apis[0].Tenant = tenant
	return c
}
