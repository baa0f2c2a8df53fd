package fsm

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// write enables writing missing golden files. Existing files are never overwritten. If one that was released would
// have to change, the logs of that release no longer replay (I8), and the change needs a new feature level.
var write = flag.Bool("write-golden", false, "write the golden files that are missing")

// goldenCase is a command and the entries that must precede it.
type goldenCase struct {
	name  string
	after string // names of the entries before it
	make  command.Command
	rem   bool // store the result under the idempotency key
}

func goldenCases() []goldenCase {
	next := signingKey("k2", "ES256")
	next.SignsFrom = t0
	disabled := client("app")
	disabled.Disabled = true
	shared := linkedClient("app")
	shared.Scopes, shared.RedirectUris, shared.SkipConsent, shared.Approval = []string{"read",
		"email"}, []string{"https://app.example/cb"}, true, &state.Approval{By: "token dev"}
	const sharing = "bootstrap put_tenant put_mapped_client put_shared_application put_resident_application_key"
	elsewhere := identityProvider("corp")
	elsewhere.Id, elsewhere.Issuer = "another id", "https://elsewhere.example"

	return []goldenCase{
		{name: "bootstrap", make: bootstrapAtLevel(1)},
		{name: "term_start", after: "bootstrap", make: &command.TermStart{Node: "n1", Term: 3, Clock: t0, FeatureLevel: 1}},
		{
			name: "clock_advance", after: "bootstrap", make: &command.ClockAdvance{
				To: t0 + 3_600_000, Voters: []int64{t0 + 3_600_000, t0 + 3_600_010},
			},
		},
		{name: "set_feature_level", after: "bootstrap", make: &command.SetFeatureLevel{Level: 1}},
		{name: "continue_migration", after: "bootstrap", make: &command.ContinueMigration{}},
		{name: "resume_copy", after: "bootstrap", make: &command.ResumeCopy{}},
		{name: "set_issuer", after: "bootstrap", make: &command.SetIssuer{Issuer: "https://login.example", Fixed: true}},
		{name: "put_tenant", after: "bootstrap", make: &command.PutTenant{Tenant: &state.Tenant{Id: "acme", DisplayName: "Acme",
			Settings: &state.TenantSettings{
				SigningAlg: "EdDSA", AccessTokenLifetime: 900, NarrowScopes: true, DefaultAudience: "https://api.example",
			}}}, rem: true},
		{name: "put_client", after: "bootstrap", make: &command.PutClient{Client: client("app")}},
		{name: "put_mapped_client", after: "bootstrap", make: &command.PutClient{Client: linkedClient("app")}},
		{name: "disable_client", after: "bootstrap put_client", make: &command.PutClient{Client: disabled, Expect: 2}},
		{name: "delete_client", after: "bootstrap put_client", make: &command.DeleteClient{Tenant: "default", Id: "app", Expect: 2}},
		{name: "put_rotated_client", after: "bootstrap", make: &command.PutClient{Client: &state.Client{
			Tenant: "default", Id: "job", Secrets: []*state.SecretHash{{Id: "new", CreatedAt: 5000}, {Id: "old"}},
		}}},
		{name: "end_leaked_secrets", after: "bootstrap put_rotated_client",
			make: &command.EndLeakedSecrets{Tenant: "default", ClientId: "job", Expect: 2}},
		{name: "undelete", after: "bootstrap put_client delete_client",
			make: &command.Undelete{Tenant: "default", RecordKind: state.BinClient, Id: "app", Expect: 3}},
		{name: "purge", after: "bootstrap put_client delete_client",
			make: &command.Purge{Tenant: "default", RecordKind: state.BinClient, Id: "app", Expect: 3}},
		{name: "issue_opaque", after: "bootstrap put_client",
			make: &command.IssueOpaque{Hash: digest("token"), ClientGeneration: 2, TenantGeneration: 1,
				Token: &state.OpaqueToken{Tenant: "default", Id: "j1", ClientId: "app", Subject: "app", Scope: "read",
					Audience: []string{"https://api.example"},
					IssuedAt: seconds(0), ExpiresAt: seconds(600), Epoch: 1, Head: 0, Grant: "g1"}}},
		{
			name: "revoke", after: "bootstrap", make: &command.Revoke{
				Tenant: "default", TargetKind: "subject", Target: "alice", ExpiresAt: seconds(7200),
			},
		},
		{name: "revoke_before", after: "bootstrap put_key_manager",
			make: &command.Revoke{Tenant: "default", KeyManager: "okta", TargetKind: "subject",
				Target: "alice", IssuedBefore: seconds(-60), ExpiresAt: seconds(7200)}},
		{
			name: "consume", after: "bootstrap", make: &command.Consume{
				Tenant: "default", ValueKind: "assertion", Id: "jti-1", ExpiresAt: seconds(300),
			},
		},
		{name: "put_signing_key", after: "bootstrap", make: &command.PutSigningKey{Key: signingKey("k1", "ES256")}},
		{name: "put_next_signing_key", after: "bootstrap put_signing_key", make: &command.PutSigningKey{Key: next}},
		{name: "replace_next_signing_key", after: "bootstrap put_signing_key put_next_signing_key",
			make: &command.PutSigningKey{Follows: "k2", Key: &state.SigningKey{
				Tenant: "default", Id: "k3", Alg: "ES256", Sealed: []byte("sealed k3"), PublicKey: []byte("public k3"),
				Signer: "hsm", DeviceId: []byte("id")}}},
		{name: "rotate_signing_key", after: "bootstrap put_signing_key put_next_signing_key",
			make: &command.RotateSigningKey{Tenant: "default", Alg: "ES256", To: "k2", LongestLifetime: 7200, RevokeOld: true}},
		{name: "replace_keys", after: "bootstrap put_signing_key put_next_signing_key", make: replacement(signingKey("k3", "ES256"))},
		{name: "clock_far", after: "bootstrap", make: &command.ClockAdvance{To: t0 + 86_400_000}},
		{name: "drop_signing_key", after: "bootstrap put_signing_key put_next_signing_key rotate_signing_key clock_far",
			make: &command.DropSigningKey{Tenant: "default", Id: "k1"}},
		{name: "reserve_key", after: "bootstrap", make: &command.ReserveKey{}},
		{name: "note_key_set_use", after: "bootstrap", make: &command.NoteKeySetUse{Tenant: "default", Fetched: true, ClientAlg: "EdDSA"}},
		{name: "put_urgent_signing_key", after: "bootstrap note_key_set_use",
			make: &command.PutSigningKey{AtOnce: true, Key: &state.SigningKey{
				Tenant: "default", Id: "k9", Alg: "EdDSA", Sealed: []byte("sealed k9"), PublicKey: []byte("public k9"), SignsFrom: t0 + 600_000}}},
		{name: "drop_unused_signing_key", after: "bootstrap note_key_set_use put_urgent_signing_key",
			make: &command.DropSigningKey{Tenant: "default", Id: "k9", Unused: true, LongestLifetime: 7200}},
		{name: "put_cluster_key", after: "bootstrap", make: &command.PutClusterKey{NewVersion: true,
			Key: &state.ClusterKey{Name: "hash", Version: 2, Sealed: []byte("second"), Status: "next", CreatedAt: t0}}},
		{name: "rotate_cluster_key", after: "bootstrap", make: &command.RotateClusterKey{RetireOld: true,
			Key: &state.ClusterKey{Name: "hash", Version: 2, Sealed: []byte("second")}}},
		{name: "reseal_keys", after: "bootstrap put_cluster_key", make: &command.ResealKeys{SealCheck: []byte("new check"),
			Keys: []*command.ResealedKey{{Name: "hash", Version: 2, Previous: digest("second"), Sealed: []byte("anew")}}}},
		{name: "put_join_token", after: "bootstrap", make: &command.PutJoinToken{Hash: digest("join"),
			Token: &state.JoinToken{ExpiresAt: t0 + 600_500, NonVoter: true, CreatedAt: t0}}},
		{name: "join", after: "bootstrap put_join_token", make: &command.Join{Hash: digest("join"), CaVersion: 1,
			Node: &state.Node{
				Id: "n2", ClusterAddr: "127.0.0.1:7402", NonVoter: true, PublicKey: digest("n2 key"), FeatureLevel: 1, Version: "1.0.0",
			}}},
		{name: "put_node", after: "bootstrap", make: &command.PutNode{Node: &state.Node{Id: "n1", ApiAddr: "127.0.0.1:8080",
			ClusterAddr: "127.0.0.1:9401", GossipAddr: "127.0.0.1:7946", PublicKey: digest("n1 key"), FeatureLevel: 1}}},
		{name: "remove_node", after: "bootstrap", make: &command.RemoveNode{Id: "n1"}},
		{name: "put_gateway", after: "bootstrap", make: &command.PutGateway{Gateway: &state.Gateway{Id: "edge-1", Name: "Edge",
			Tenants: []string{"default"}, Credential: digest("edge"), CreatedAt: t0}}},
		{
			name: "put_shared_gateway", after: "bootstrap", make: &command.PutGateway{
				Gateway: &state.Gateway{Id: "edge-1", Credential: digest("edge")},
			},
		},
		{name: "put_gateway_instance", after: "bootstrap put_shared_gateway term_start", make: &command.PutGatewayInstance{Instance: &state.GatewayInstance{
			Id: "i1", Gateway: "edge-1", Name: "web", FailOpen: true, Bound: 30_000, Kinds: "token", Start: 1, Status: state.InstanceActive,
		}}},
		{name: "write_off_gateway_instance", after: "bootstrap put_shared_gateway term_start put_gateway_instance",
			make: &command.WriteOffGatewayInstance{Gateway: "edge-1", Name: "web", Records: []string{"i1"}}},
		{name: "report_lost_history", after: "bootstrap put_shared_gateway term_start revoke",
			make: &command.ReportLostHistory{Gateway: "edge-1", Seq: 7, Hash: digest("lost")[:state.SpanHashSize], WrittenAt: 1}},
		{name: "replace_gateway_credential", after: "bootstrap put_shared_gateway term_start", make: &command.PutGateway{
			Gateway: &state.Gateway{Id: "edge-1", Credential: digest("next"), RevocationsOnly: true}, Expect: 2,
		}},
		{name: "delete_gateway", after: "bootstrap put_gateway", make: &command.DeleteGateway{Id: "edge-1"}},
		{name: "put_admin_token", after: "bootstrap", make: &command.PutAdminToken{Hash: digest("operator"),
			Token: &state.AdminToken{Id: "op", Tenant: "default", CreatedAt: t0, ExpiresAt: t0 + 1}}},
		{name: "record_backup", after: "bootstrap put_shared_gateway term_start",
			make: &command.RecordBackup{Backup: &state.StoredBackup{TakenAt: t0, Location: "/backups/a.snap", Bytes: 7, Node: "n1"}}},
		{name: "put_user", after: "bootstrap", make: &command.PutUser{User: testUser("u1", "alice")}},
		{name: "disable_user", after: "bootstrap put_client put_user redeem", make: &command.PutUser{Expect: 3, RevokeUntil: seconds(7200),
			User: &state.User{Tenant: "default", Id: "u1", Username: "Alice", Key: "alicia", Disabled: true}}},
		{name: "delete_user", after: "bootstrap put_user", make: &command.DeleteUser{Tenant: "default", Id: "u1", RevokeUntil: seconds(7200)}},
		{name: "put_user_with_address", after: "bootstrap", make: &command.PutUser{
			User: &state.User{
				Tenant: "default", Id: "u1", Username: "alice", Key: "alice", Email: "A@example.com", EmailVerified: true,
				EmailKey: "a@example.com", LinkVersion: 1,
			}}},
		{name: "delete_user_with_address", after: "bootstrap put_user_with_address", make: &command.DeleteUser{Tenant: "default", Id: "u1"}},
		{name: "record_attempt", after: "bootstrap put_user", make: attemptCommand("u1", false)},
		{
			name: "put_role", after: "bootstrap", make: &command.PutRole{
				Role: &state.Role{Tenant: "default", Name: "clerk", Description: "Takes orders"},
			}, rem: true,
		},
		{name: "delete_role", after: "bootstrap put_role", make: &command.DeleteRole{Tenant: "default", Name: "clerk", Expect: 2, Force: true}},
		{
			name: "put_group", after: "bootstrap put_role", make: &command.PutGroup{
				Group: &state.Group{Tenant: "default", Name: "staff", Description: "Staff", Roles: []string{"clerk"}},
			},
		},
		{name: "delete_group", after: "bootstrap put_role put_group", make: &command.DeleteGroup{Tenant: "default", Name: "staff", Expect: 3}},
		{name: "release_holders", after: "bootstrap put_role delete_role", make: &command.ReleaseHolders{Tenant: "default", Name: "clerk"}},
		{name: "release_scope", after: "bootstrap put_client", make: &command.ReleaseScope{Tenant: "default", Name: "read"}},
		{name: "put_scope", after: "bootstrap put_role",
			make: &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "orders:read", DisplayName: "Read orders",
				Description: "All of them", Roles: []string{"clerk"}, Claims: []string{"department"}}}},
		{
			name: "put_wider_scope", after: "bootstrap put_role put_scope", make: &command.PutScope{
				Scope: &state.Scope{Tenant: "default", Name: "orders", Includes: []string{"orders:read"}},
			},
		},
		{name: "refuse_unknown_scopes", after: "bootstrap", make: &command.PutTenant{
			Tenant: &state.Tenant{Id: "default", Settings: state.NewTenantSettings()}, Expect: 1,
		}},
		{
			name: "delete_scope", after: "bootstrap put_role put_scope refuse_unknown_scopes",
			make: &command.DeleteScope{Tenant: "default", Name: "orders:read", Expect: 3},
		},
		{
			name: "put_session", after: "bootstrap put_client put_user",
			make: &command.PutSession{Session: testSession("s1", "first"), UserGeneration: 3},
		},
		{name: "join_session", after: "bootstrap put_client put_user put_session", make: joinSession("s1", "urn:wiki")},
		{name: "put_provider_login", after: "bootstrap put_user", make: providerLogin("default", "u1", "l1")},
		{name: "recheck_provider_login", after: "bootstrap put_user put_provider_login", make: claimLogin(0)},
		{name: "put_provider_login_claims", after: "bootstrap put_user", make: loginWithClaims()},
		{name: "recheck_provider_login_claims", after: "bootstrap put_user put_provider_login_claims", make: confirmLogin(0, orgClaim("b"))},
		{name: "switch_provider_account_pause", after: "bootstrap put_user put_provider_login", make: pauseAccount()},
		{name: "switch_provider_account", after: "bootstrap put_user put_provider_login", make: switchAccount("default", "u1", true, seconds(0))},
		{
			name: "end_provider_login", after: "bootstrap put_user put_provider_login",
			make: &command.EndProviderLogin{Tenant: "default", User: "u1", Id: "l1", Offline: true},
		},
		{name: "put_webhook", after: "bootstrap", make: putWebhook("default", "crm", 0)},
		{name: "delete_webhook", after: "bootstrap put_webhook", make: &command.DeleteWebhook{Tenant: "default", Name: "crm", Expect: 2}},
		{name: "replay_webhook", after: "bootstrap put_webhook", make: &command.ReplayWebhook{Tenant: "default", Name: "crm", FromSeq: 1}},
		{name: "record_webhook_progress", after: "bootstrap put_webhook", make: webhookProgress("default", "crm", 2, 7)},
		{name: "put_signal_stream", after: "bootstrap", make: signalStream("default")},
		{
			name: "record_signal", after: "bootstrap put_signal_stream",
			make: &command.RecordSignal{Tenant: "default", Id: "e1", ExpiresAt: seconds(600), Source: "key-managers/okta"},
		},
		{name: "revoke_signalled_session", after: "bootstrap put_key_manager", make: &command.Revoke{
			Tenant: "default", KeyManager: "okta", TargetKind: "session", Target: "sid", IssuedBefore: seconds(90),
			ExpiresAt: seconds(600), Signalled: true,
		}},
		{name: "revoke_external_client", after: "bootstrap put_key_manager", make: &command.Revoke{
			Tenant: "default", KeyManager: "okta", TargetKind: "client", Target: "shop", ByAdmin: true,
		}},
		{name: "end_session", after: "bootstrap put_client put_user put_session redeem_by_session", make: &command.EndSession{Tenant: "default", Id: "s1"}},
		{name: "put_consent", after: "bootstrap put_client put_user", make: &command.PutConsent{Consent: testConsent("read", "write")}},
		{
			name: "delete_consent", after: "bootstrap put_client put_user put_consent redeem", make: &command.DeleteConsent{
				Tenant: "default", User: "u1", ClientId: "app", Families: []string{"g1"},
			},
		},
		{name: "import_user", after: "bootstrap", make: &command.PutUser{
			User: testUser("u1", "alice"), EndLogins: true, Credentials: []*state.Credential{testCredential("u1", "t1", "totp")},
		}},
		{name: "put_totp", after: "bootstrap put_user", make: &command.PutCredential{Credential: testCredential("u1", "t1", "totp")}},
		{name: "put_passkey", after: "bootstrap put_user", make: &command.PutCredential{Credential: testCredential("u1", "p1", "passkey")}},
		{
			name: "delete_credential", after: "bootstrap put_user put_passkey",
			make: &command.DeleteCredential{Tenant: "default", User: "u1", Id: "p1"},
		},
		{
			name: "use_totp", after: "bootstrap put_user put_totp",
			make: &command.UseCredential{Tenant: "default", User: "u1", Id: "t1", Counter: 57_000_000},
		},
		{
			name: "put_answering_passkey", after: "bootstrap put_user", make: &command.PutCredential{
				Credential: testCredential("u1", "p1", "passkey"), Challenge: "c1", ChallengeEndsAt: t0/1000 + 300,
			},
		},
		{
			name: "use_counted_totp", after: "bootstrap put_user put_totp record_attempt", make: &command.UseCredential{
				Tenant: "default", User: "u1", Id: "t1", Counter: 57_000_000, Attempts: "known",
			},
		},
		{
			name: "use_answering_passkey", after: "bootstrap put_user put_passkey", make: &command.UseCredential{
				Tenant: "default", User: "u1", Id: "p1", Counter: 7, Public: []byte("{}"), Challenge: "c2", ChallengeEndsAt: t0/1000 + 300,
			},
		},
		{
			name: "use_passkey", after: "bootstrap put_user put_passkey", make: &command.UseCredential{
				Tenant: "default", User: "u1", Id: "p1", Counter: 7, Public: []byte("{}"),
			},
		},
		{name: "redeem_by_session", after: "bootstrap put_client put_user put_session", make: &command.Redeem{
			Authorization: &state.Authorization{Tenant: "default", ClientId: "app", Subject: "u1", User: "u1", Session: "s1", Grant: "g2"},
			Family:        &state.RefreshFamily{Id: "g2", Hash: digest("refresh of s1"), ExpiresAt: seconds(3600)},
			Decided:       &command.Decided{Client: 2, Tenant: 1, User: 3}}},
		{name: "redeem", after: "bootstrap put_client", make: &command.Redeem{
			ValueKind: "code", ValueId: "c1", ValueExpiresAt: seconds(60), RevokeOnReuse: true,
			Authorization: &state.Authorization{
				Tenant: "default", ClientId: "app", Subject: "u1", Scope: "openid read", AuthTime: seconds(-5),
				Grant: "g1", Sector: "web.example", User: "u1",
			},
			Family:  &state.RefreshFamily{Id: "g1", Hash: digest("refresh 1"), ExpiresAt: seconds(3600), EndsAt: seconds(7200), Offline: true},
			Decided: &command.Decided{Client: 2, Tenant: 1}}},
		{name: "rotate_refresh", after: "bootstrap put_client redeem", make: &command.RotateRefresh{Tenant: "default", Family: "g1",
			Presented: digest("refresh 1"), Next: digest("refresh 2"), Successor: []byte("sealed"), Grace: 10_000, ExpiresAt: seconds(4000),
			Decided: &command.Decided{Client: 2, Tenant: 1}}},
		{name: "rotate_refresh_by_session", after: "bootstrap put_client redeem", make: &command.RotateRefresh{Tenant: "default", Family: "g1",
			Presented: digest("refresh 1"), Next: digest("refresh 2"), ExpiresAt: seconds(4000), BySession: true,
			Decided: &command.Decided{Client: 2, Tenant: 1}}},
		{name: "rotate_refresh_provisional", after: "bootstrap put_client redeem rotate_refresh", make: &command.RotateRefresh{
			Tenant: "default", Family: "g1", Presented: digest("refresh 2"), Next: digest("refresh 3"), Successor: []byte("sealed 3"),
			ExpiresAt: seconds(4000), Decided: &command.Decided{Client: 2, Tenant: 1}, Provisional: true}},
		{name: "confirm_refresh", after: "bootstrap put_client redeem rotate_refresh rotate_refresh_provisional",
			make: &command.ConfirmRefresh{Tenant: "default", Family: "g1", Number: 3, Grace: 10_000}},
		{name: "put_native_client", after: "bootstrap",
			make: &command.PutClient{Client: &state.Client{Tenant: "default", Id: "native", AuthMethod: "none",
				GrantTypes: []string{"authorization_code"}, RedirectUris: []string{"com.example.app:/cb", "https://app.example/cb"}}}},
		{name: "end_grant", after: "bootstrap put_client redeem", make: &command.EndGrant{Tenant: "default", ClientId: "app", Grant: "g1"}},
		{name: "start_device", after: "bootstrap put_client", make: startDevice("d1", "BCDFGHJKLM")},
		{
			name: "approve_device", after: "bootstrap put_client put_user put_session start_device", make: &command.DecideDevice{
				Tenant: "default", Hash: digest("d1"), Authorization: testAuthorization("g1"),
			},
		},
		{name: "deny_device", after: "bootstrap put_client start_device", make: &command.DecideDevice{Tenant: "default", Hash: digest("d1")}},
		{
			name: "poll_device", after: "bootstrap put_client start_device", make: &command.PollDevice{Tenant: "default", Hash: digest("d1"), Node: "n1"},
		},
		{
			name: "poll_device_quick", after: "bootstrap put_client start_device poll_device",
			make: &command.PollDevice{Tenant: "default", Hash: digest("d1"), Node: "n2", Quick: true},
		},
		{name: "start_backchannel", after: "bootstrap put_client put_user", make: startBackchannel("b1")},
		{name: "approve_backchannel", after: "bootstrap put_client put_user put_session start_backchannel",
			make: &command.DecideBackchannel{Tenant: "default", User: "u1", Hash: digest("b1"), Authorization: testAuthorization("g1")}},
		{
			name: "deny_backchannel", after: "bootstrap put_client put_user start_backchannel",
			make: &command.DecideBackchannel{Tenant: "default", User: "u1", Hash: digest("b1")},
		},
		{
			name: "poll_backchannel", after: "bootstrap put_client put_user start_backchannel",
			make: &command.PollBackchannel{Tenant: "default", Hash: digest("b1"), Node: "n1"},
		},
		{name: "put_initial_access_token", after: "bootstrap", make: &command.PutInitialAccessToken{Token: &state.InitialAccessToken{
			Tenant: "default", Id: "t1", Hash: digest("initial"), HashKey: 1, ExpiresAt: seconds(600), UsesLeft: 2}}, rem: true},
		{name: "register_client", after: "bootstrap put_initial_access_token", make: &command.RegisterClient{
			Token: "t1", Hash: digest("initial"), Client: selfRegistered("own"), Limit: 10}, rem: true},
		{name: "open_registration", after: "bootstrap", make: &command.PutTenant{Expect: 1, Tenant: &state.Tenant{Id: "default",
			Settings: &state.TenantSettings{Registration: &state.RegistrationPolicy{Open: true}}}}, rem: true},
		{name: "register_without_token", after: "bootstrap open_registration", make: &command.RegisterClient{
			Client: unusedFor("own", 600), Limit: 10}, rem: true},
		{name: "allow_documents", after: "bootstrap term_start", make: documentTenant(0, "a.example")},
		{name: "put_document_client", after: "bootstrap term_start allow_documents", make: documentCommand("https://a.example/c", 0)},
		{name: "disallow_documents", after: "bootstrap term_start allow_documents put_document_client", make: documentTenant(3)},
		{name: "record_uses", after: "bootstrap put_client", make: useOf("app", t0, "s1", t0)},
		{name: "use_client", after: "bootstrap open_registration register_without_token", make: &command.UseClient{
			Tenant: "default", Id: "own", Until: seconds(86_400),
		}},
		{name: "expire_unused", after: "bootstrap open_registration register_without_token clock_far", make: &command.Expire{UpTo: t0 + 86_400_000, Limit: 100}},
		{
			name: "delete_initial_access_token", after: "bootstrap put_initial_access_token",
			make: &command.DeleteInitialAccessToken{Tenant: "default", Id: "t1"}, rem: true,
		},
		{
			name: "put_trusted_issuer", after: "bootstrap", make: &command.PutTrustedIssuer{Issuer: testIssuer("https://idp.example", 0)}, rem: true,
		},
		{
			name: "change_trusted_issuer", after: "bootstrap put_trusted_issuer",
			make: &command.PutTrustedIssuer{Issuer: testIssuer("https://idp.example", 600), Expect: 2}, rem: true,
		},
		{
			name: "bind_trusted_issuer", after: "bootstrap put_trusted_issuer",
			make: &command.PutTrustedIssuer{Issuer: boundIssuer("https://idp.example"), Expect: 2}, rem: true,
		},
		{
			name: "delete_trusted_issuer", after: "bootstrap put_trusted_issuer",
			make: &command.DeleteTrustedIssuer{Tenant: "default", Issuer: "https://idp.example", Expect: 2}, rem: true,
		},
		{name: "redeem_vouched", after: "bootstrap put_client put_trusted_issuer", make: &command.Redeem{
			ValueKind: "grant assertion", ValueId: "a1", ValueExpiresAt: seconds(60),
			Authorization: &state.Authorization{Tenant: "default", ClientId: "app", Subject: "s1", Grant: "g3", Issuer: "https://idp.example",
				Attributes: []*state.Attribute{{Name: "team", Json: []byte(`"red"`)}}},
			Decided: &command.Decided{Client: 2, Tenant: 1, Issuer: 3}}},
		{name: "put_key_manager", after: "bootstrap", make: &command.PutKeyManager{KeyManager: keyManager("okta")}, rem: true},
		{
			name: "put_notify_credential", after: "bootstrap put_key_manager",
			make: &command.PutKeyManager{KeyManager: withNotifyCredential(keyManager("okta")), Expect: 2}, rem: true,
		},
		{
			name: "keep_notify_credential", after: "bootstrap put_key_manager put_notify_credential",
			make: &command.PutKeyManager{KeyManager: keyManager("okta"), Expect: 3}, rem: true,
		},
		{
			name: "delete_key_manager", after: "bootstrap put_key_manager put_key_manager_keys",
			make: &command.DeleteKeyManager{Tenant: "default", Name: "okta", Expect: 2},
		},
		{
			name: "put_key_manager_keys", after: "bootstrap put_key_manager", make: &command.PutKeyManagerKeys{
				Keys: &state.KeyManagerKeys{Tenant: "default", Name: "okta", Id: 1, Jwks: []byte(`{"keys":[]}`)},
			},
		},
		{name: "put_api", after: "bootstrap put_key_manager", make: &command.PutAPI{Api: api("orders", "okta", 1)}, rem: true},
		{name: "delete_api", after: "bootstrap put_key_manager put_api", make: &command.DeleteAPI{Tenant: "default", Name: "orders", Expect: 3}},
		{name: "put_user_store", after: "bootstrap", make: &command.PutUserStore{Store: userStore("CORP")}, rem: true},
		{
			name: "delete_user_store", after: "bootstrap put_user_store", make: &command.DeleteUserStore{Tenant: "default", Name: "corp", Expect: 2},
		},
		{
			name: "put_kerberos_realm", after: "bootstrap put_user_store",
			make: &command.PutKerberosRealm{Realm: kerberosRealm("EXAMPLE.COM")}, rem: true,
		},
		{
			name: "delete_kerberos_realm", after: "bootstrap put_user_store put_kerberos_realm",
			make: &command.DeleteKerberosRealm{Tenant: "default", Name: "EXAMPLE.COM", Expect: 3},
		},
		{name: "put_application", after: "bootstrap", make: &command.PutApplication{Application: testApplication("a1")}, rem: true},
		{name: "put_open_api", after: "bootstrap", make: &command.PutAPI{Api: openAPI()}},
		{name: "put_api_key", after: "bootstrap put_user put_application put_open_api", make: putAPIKeyCommand("key1", "read"), rem: true},
		{name: "review_api_keys", after: "bootstrap put_user put_application put_open_api put_api_key", make: &command.ReviewAPIKeys{Tenant: "default", Limit: 1}},
		{name: "put_closed_api", after: "bootstrap", make: &command.PutAPI{Api: closedAPI()}},
		{name: "continue_api_change", after: "bootstrap put_closed_api", make: &command.ContinueAPIChange{Tenant: "default", Api: "closed"}},
		{name: "request_subscription", after: "bootstrap put_user put_application put_closed_api", make: requestCommand(true), rem: true},
		{name: "put_plan", after: "bootstrap", make: &command.PutPlan{Plan: testPlan("gold")}, rem: true},
		{name: "delete_plan", after: "bootstrap put_plan", make: &command.DeletePlan{Tenant: "default", Name: "gold"}},
		{name: "put_api_with_plan", after: "bootstrap put_plan", make: &command.PutAPI{Api: apiWithPlans("gold")}},
		{name: "subscribe_with_plan", after: "bootstrap put_plan put_api_with_plan put_application", make: subscribeToPlans()},
		{
			name: "record_counts", after: "bootstrap put_plan put_api_with_plan put_application subscribe_with_plan",
			make: recordCalls(0, 1, callsAt(t0/1000-3600, 1), callsAt(t0/1000, 9)),
		},
		{
			name: "reset_count", after: "bootstrap put_plan put_api_with_plan put_application subscribe_with_plan record_counts",
			make: &command.ResetCount{Tenant: "default", Api: "metered", Holder: "app/a1"},
		},
		{name: "put_subscription", after: "bootstrap put_application put_closed_api", make: decision(state.SubscriptionActive, false, 0)},
		{
			name: "block_subscription", after: "bootstrap put_application put_closed_api put_subscription",
			make: decision(state.SubscriptionBlocked, false, 4),
		},
		{
			name: "delete_subscription", after: "bootstrap put_application put_closed_api put_subscription",
			make: &command.DeleteSubscription{Tenant: "default", Api: "closed", Holder: "app/a1"},
		},
		{
			name: "revoke_application_key", after: "bootstrap put_key_manager put_application put_application_key",
			make: &command.RevokeApplicationKey{Tenant: "default", Application: "a1", KeyId: "k1", ByDeveloper: true},
		},
		{name: "put_limited_application", after: "bootstrap", make: &command.PutApplication{Application: testApplication("a1"), Limit: 1}},
		{
			name: "delete_application", after: "bootstrap put_key_manager put_application put_application_key",
			make: &command.DeleteApplication{Tenant: "default", Id: "a1", Expect: 3},
		},
		{
			name: "put_application_key", after: "bootstrap put_key_manager put_application",
			make: &command.PutApplicationKey{Key: applicationKey("k1", "okta", 1)}, rem: true,
		},
		{
			name: "put_resident_application_key", after: "bootstrap put_tenant put_mapped_client put_shared_application",
			make: &command.PutApplicationKey{Key: applicationKey("app", "resident", 0)},
		},
		{
			name: "put_shared_application", after: "bootstrap put_tenant",
			make: &command.PutApplication{Application: sharedApplication("a1", "acme", state.ShareActive)},
		},
		{
			name: "delete_application_key", after: "bootstrap put_key_manager put_application put_application_key",
			make: &command.DeleteApplicationKey{Tenant: "default", Application: "a1", Id: "k1"},
		},
		{
			name: "end_share", after: "bootstrap put_tenant put_mapped_client put_shared_application put_resident_application_key", make: &command.DecideShare{
				Owner: "default", Application: "a1", Tenant: "acme", State: state.ShareEnded,
			},
		},
		{name: "change_shared_client", after: sharing + " term_start", make: &command.PutClient{Client: shared, Expect: 5}},
		{
			name: "put_accepted_key", after: "bootstrap put_tenant put_mapped_client put_shared_application term_start",
			make: &command.PutApplicationKey{Key: applicationKey("app", "resident", 0), Accepted: true},
		},
		{name: "accept_changes", after: sharing + " term_start change_shared_client",
			make: &command.DecideShare{Owner: "default", Application: "a1", Tenant: "acme", State: state.ShareActive}},
		{
			name: "audited", after: "bootstrap", make: withAuditRow(`{"actor":"token dev","action":"create","kind":"role","target":"clerk"}`,
				&command.PutRole{Role: &state.Role{Tenant: "default", Name: "clerk"}}),
		},
		{
			name: "append_audit", after: "bootstrap audited", make: &command.AppendAudit{
				Tenant: "default", Rows: [][]byte{[]byte(`{"actor":"","action":"refuse","kind":"admin token","address":"192.0.2.1"}`)},
			},
		},
		{name: "trim_audit", after: "bootstrap audited append_audit", make: &command.TrimAudit{Tenant: "default", UpTo: 1}},
		{name: "trim_audit_feed", after: "bootstrap audited append_audit", make: &command.TrimAudit{UpTo: 1}},
		{name: "index_audit_too_early", after: "bootstrap audited", make: &command.IndexAudit{
			Tenant: "default", UpTo: 1024, LastHash: "00", Terms: []*state.AuditTerm{{Term: []byte("o"), Rows: []uint32{0, 1023}}},
		}},
		{name: "put_pending_change", after: "bootstrap put_key_manager put_application put_application_key delete_application_key", make: &command.PutPendingChange{Expect: 5,
			Change: &state.PendingChange{
				Tenant: "default", Application: "a1", KeyId: "k1", Attempts: 1, NextAt: t0 + 5000, Error: "okta: unreachable",
			}}},
		{
			name: "delete_pending_change", after: "bootstrap put_key_manager put_application put_application_key delete_application_key",
			make: &command.DeletePendingChange{Tenant: "default", Application: "a1", KeyId: "k1", Expect: 5},
		},
		{name: "put_identity_provider", after: "bootstrap", make: &command.PutIdentityProvider{Provider: identityProvider("corp")}, rem: true},
		{
			name: "move_identity_provider", after: "bootstrap term_start put_identity_provider",
			make: &command.PutIdentityProvider{Provider: elsewhere, Expect: 3},
		},
		{
			name: "move_provider_with_accounts", after: "bootstrap term_start put_identity_provider",
			make: &command.PutIdentityProvider{Provider: elsewhere, Expect: 3, KeepAccounts: true},
		},
		{name: "put_user_with_linked_roles", after: "bootstrap put_identity_provider", make: putLinkedAda("hash")},
		{
			name: "move_link", after: "bootstrap put_identity_provider put_user_with_linked_roles",
			make: &command.PutCredential{Credential: linkOfAda("next"), Replaces: linkOfAda("p-corp").GetId(), UserGeneration: 3, Moves: true},
		},
		{
			name: "delete_identity_provider", after: "bootstrap put_identity_provider",
			make: &command.DeleteIdentityProvider{Tenant: "default", Name: "corp", Expect: 2},
		},
		{name: "put_service_provider", after: "bootstrap", make: &command.PutServiceProvider{Provider: serviceProvider("urn:wiki")}, rem: true},
		{
			name: "delete_service_provider", after: "bootstrap put_service_provider",
			make: &command.DeleteServiceProvider{Tenant: "default", EntityId: "urn:wiki", Expect: 2},
		},
		{name: "put_scim_source", after: "bootstrap", make: &command.PutScimSource{Source: scimSource("hr")}, rem: true},
		{name: "delete_scim_source", after: "bootstrap put_scim_source", make: &command.DeleteScimSource{Tenant: "default", Name: "hr"}},
		{name: "put_scim_user", after: "bootstrap", make: &command.PutUser{User: scimUser("u1", "ann", false)}},
		{name: "disable_scim_user", after: "bootstrap put_scim_user", make: &command.PutUser{User: scimUser("u1", "ann", true), Expect: 2}},
		{name: "delete_scim_user", after: "bootstrap put_scim_user", make: &command.DeleteUser{Tenant: "default", Id: "u1"}},
		{
			name: "give_scim_users_a_provider", after: "bootstrap put_scim_user put_identity_provider",
			make: &command.PutScimSource{Source: &state.ScimSource{Tenant: "default", Name: "hr", IdentityProvider: "corp"}},
		},
		{name: "put_scim_group", after: "bootstrap put_scim_user", make: scimGroup("sales", "", 0, "u1", "nobody")},
		{name: "rename_scim_group", after: "bootstrap put_scim_user put_scim_group", make: scimGroup("sales", "trade", 3)},
		{
			name: "delete_scim_group", after: "bootstrap put_scim_user put_scim_group",
			make: &command.DeleteGroup{Tenant: "default", Name: "sales"},
		},
		{name: "put_cross_app_rule", after: "bootstrap", make: &command.PutCrossAppRule{Rule: crossAppRule("chat", "app")}, rem: true},
		{
			name: "delete_cross_app_rule", after: "bootstrap put_cross_app_rule",
			make: &command.DeleteCrossAppRule{Tenant: "default", Name: "chat", Expect: 2},
		},
		{
			name: "assign_subject", after: "bootstrap put_trusted_issuer",
			make: &command.AssignSubject{Tenant: "default", Subject: "job", Issuer: "https://idp.example"},
		},
		{
			name: "claim_subject", after: "bootstrap", make: &command.ClaimSubject{Tenant: "default", Subject: "job", Issuer: "https://idp.example"},
		},
		{name: "put_ownership", after: "bootstrap", make: &command.PutOwnership{Ownership: ownership("Client/app")}, rem: true},
		{
			name: "delete_ownership", after: "bootstrap put_ownership",
			make: &command.DeleteOwnership{Tenant: "default", Name: "Client/app", Expect: 2},
		},
		{name: "id_jag_user", after: "bootstrap", make: &command.PutUser{User: testUser("u1", "alice")}},
		{name: "id_jag_route", after: "bootstrap", make: idJAGRouteCommand()},
		{name: "delete_linked_user", after: "bootstrap put_tenant_with_hosts id_jag_user id_jag_route", make: &command.DeleteUser{Tenant: "default", Id: "u1"}},
		{name: "put_tenant_with_hosts", after: "bootstrap",
			make: &command.PutTenant{Tenant: &state.Tenant{Id: "acme", Hosts: []string{"login.acme.example"},
				Branding: &state.Branding{Name: "ACME", Accent: "#0a7d32"}}}, rem: true},
		{
			name: "suspend_tenant", after: "bootstrap put_tenant_with_hosts",
			make: &command.PutTenant{Expect: 2, Tenant: &state.Tenant{Id: "acme", Disabled: true}},
		},
		{
			name: "delete_tenant", after: "bootstrap put_tenant_with_hosts",
			make: &command.DeleteTenant{Id: "acme", Expect: 2, TokensEnd: seconds(7200)}, rem: true,
		},
		{name: "erase_tenant", after: "bootstrap put_tenant_with_hosts put_tenant_token delete_tenant", make: &command.EraseTenant{Id: "acme", Limit: 10}},
		{name: "erase_last_of_tenant", after: "bootstrap put_tenant_with_hosts delete_tenant", make: &command.EraseTenant{Id: "acme", Limit: 10, Last: true}},
		{name: "abandon_tenant", after: "bootstrap put_tenant_with_hosts delete_tenant", make: &command.DeleteTenant{Id: "acme", Abandon: true}},
		{name: "settle_tenant", after: "bootstrap put_tenant_with_hosts put_key_manager_of_tenant put_application_of_tenant put_key_of_tenant delete_tenant_by_force", make: &command.EraseTenant{Id: "acme", Limit: 10, Settle: true}},
		{
			name: "put_key_manager_of_tenant", after: "bootstrap put_tenant_with_hosts",
			make: forTenantAcme(&command.PutKeyManager{KeyManager: keyManager("okta")}),
		},
		{
			name: "put_application_of_tenant", after: "bootstrap put_tenant_with_hosts",
			make: forTenantAcme(&command.PutApplication{Application: testApplication("a1")}),
		},
		{
			name: "put_key_of_tenant", after: "bootstrap put_tenant_with_hosts put_key_manager_of_tenant put_application_of_tenant",
			make: forTenantAcme(&command.PutApplicationKey{Key: applicationKey("k1", "okta", 3)}),
		},
		{
			name: "delete_tenant_by_force", after: "bootstrap put_tenant_with_hosts",
			make: &command.DeleteTenant{Id: "acme", Force: true, TokensEnd: seconds(7200)},
		},
		{name: "put_tenant_token", after: "bootstrap put_tenant_with_hosts", make: tenantToken("acme", "ops"), rem: true},
		{name: "delete_tenant_token", after: "bootstrap put_tenant_with_hosts put_tenant_token", make: &command.DeleteTenantToken{Tenant: "acme", Id: "ops"}},
		{
			name: "revoke_user_whole", after: "bootstrap put_client put_user redeem term_start", make: &command.Revoke{
				Tenant: "default", TargetKind: "subject", Target: "u1", ExpiresAt: seconds(7200),
			},
		},
		{name: "revoke_user_before", after: "bootstrap put_client put_user redeem term_start",
			make: &command.Revoke{Tenant: "default", TargetKind: "subject", Target: "u1", IssuedBefore: seconds(-60), ExpiresAt: seconds(7200)}},
		{name: "revoke_shared_client", after: "bootstrap put_tenant put_mapped_client put_shared_application put_resident_application_key term_start",
			make: &command.Revoke{Tenant: "default", TargetKind: "client", Target: "app", ExpiresAt: seconds(7200)}},
		{name: "revoke_shared_application", after: "bootstrap put_tenant put_mapped_client put_shared_application put_resident_application_key term_start",
			make: &command.Revoke{Tenant: "default", TargetKind: "application", Target: "a1", ExpiresAt: seconds(7200)}},
		{
			name: "revoke_tenant_whole", after: "bootstrap term_start", make: &command.Revoke{
				Tenant: "default", TargetKind: "keymanager", Target: "resident", ExpiresAt: seconds(7200),
			},
		},
		{name: "start_device_with_head", after: "bootstrap put_client revoke term_start", make: startDevice("d1", "BCDFGHJKLM")},
		{name: "start_backchannel_with_head", after: "bootstrap put_client put_user revoke term_start", make: startBackchannel("b1")},
		{name: "expire", after: "bootstrap put_client issue_opaque consume revoke clock_far", make: &command.Expire{UpTo: t0 + 86_400_000, Limit: 100}},
		{name: "redeem_by_password", after: "bootstrap put_client", make: &command.Redeem{
			Authorization: &state.Authorization{Tenant: "default", ClientId: "app", Subject: "u1", User: "u1", Grant: "g4"},
			Family:        &state.RefreshFamily{Id: "g4", Hash: digest("refresh of g4"), ExpiresAt: seconds(3600)},
			Decided:       &command.Decided{Client: 2, Tenant: 1}}},
		{name: "reset_clock", after: "bootstrap put_client put_user put_session term_start clock_far put_signing_key revoke_after_jump", make: &command.ResetClock{To: t0}},
		{
			name: "revoke_after_jump", after: "bootstrap", make: &command.Revoke{
				Tenant: "default", TargetKind: "subject", Target: "u1", ExpiresAt: seconds(100_000),
			},
		},
		{name: "put_agent", after: "bootstrap term_start put_user", make: agentCommand("planner")},
		{name: "put_child_agent", after: "bootstrap term_start put_user put_agent", make: childCommand(agentCommand("planner").GetClient(), "helper", 4)},
		{name: "stop_agent", after: "bootstrap term_start put_user put_agent put_child_agent", make: &command.StopAgent{Tenant: "default", Id: "planner"}},
		{name: "resume_agent", after: "bootstrap term_start put_user put_agent put_child_agent stop_agent", make: &command.ResumeAgent{Tenant: "default", Id: "planner"}},
		{
			name: "stop_user_agents", after: "bootstrap term_start put_user put_agent put_child_agent", make: &command.StopUserAgents{
				Tenant: "default", User: "u1", Subjects: []string{"00u7"}, RevokeUntil: seconds(7200),
			},
		},
		{name: "use_issuer", after: "bootstrap", make: linkCommand("default", keyManager("okta").GetIssuer())},
		{
			name: "revoke_exchanged", after: "bootstrap put_key_manager use_issuer", make: &command.Revoke{
				Tenant: "default", KeyManager: "okta", TargetKind: "subject", Target: "bob",
				IssuedBefore: seconds(-1), ExpiresAt: seconds(600),
			},
		},
		{
			name: "principals_user", after: "bootstrap term_start", make: &command.PutUser{
				User: &state.User{Tenant: "default", Id: "bob-id", Username: "bob", Key: "bob"},
			},
		},
		{name: "principals_client", after: "bootstrap term_start principals_user", make: &command.PutClient{Client: client("bob-id")}},
	}
}

func goldenFile(g goldenCase, ext string) string {
	return filepath.Join("testdata", fmt.Sprintf("%04d_%s_v1.%s", g.make.Kind(), g.name, ext))
}

// entryOf returns the entry that a version 1 leader writes for g.
func entryOf(t *testing.T, g goldenCase) []byte {
	t.Helper()
	epoch := uint64(1)
	if g.name == "bootstrap" {
		epoch = 0
	}
	return entry(command.Header{Stamp: t0, Elapsed: 20, Epoch: epoch}, mustEncode(t, g.make, key(g.name), [8]byte{1, 2, 3}, g.rem))
}

func readHex(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err, "%v; a new case gets its files by go test ./fsm -run Golden -write-golden", err)
	raw, err := hex.DecodeString(strings.Join(strings.Fields(string(text)), ""))
	require.NoError(t, err)
	return raw
}

// writeNew writes a golden file unless there is one.
func writeNew(t *testing.T, path string, data []byte) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if os.IsExist(err) {
		return
	}
	require.NoError(t, err)
	_, err = f.Write(data)
	closeErr := f.Close()
	require.NoError(t, err)
	require.NoError(t, closeErr)
}

func hexLines(raw []byte) []byte {
	var out bytes.Buffer
	for len(raw) > 0 {
		n := min(len(raw), 32)
		fmt.Fprintf(&out, "%x\n", raw[:n])
		raw = raw[n:]
	}
	return out.Bytes()
}

// TestGolden replays bytes that the first version wrote and compares every row.
func TestGolden(t *testing.T) {
	cases := goldenCases()
	number := map[string]int{}
	for i, g := range cases {
		number[g.name] = i
		if *write {
			writeNew(t, goldenFile(g, "entry"), hexLines(entryOf(t, g)))
		}
	}

	for _, g := range cases {
		t.Run(g.name, func(t *testing.T) {
			t.Parallel()
			n := newEmptyNode(t)
			for _, before := range strings.Fields(g.after) {
				b := number[before]
				r := n.applyRaw(readHex(t, goldenFile(cases[b], "entry")))
				require.Equal(t, command.Accepted, r[0].Reject, "%s, which must come first", before)
			}

			data := readHex(t, goldenFile(g, "entry"))
			if !bytes.Equal(data, entryOf(t, g)) {
				t.Errorf("this binary writes the entry otherwise:\n%x\nwant:\n%x", entryOf(t, g), data)
			}

			r := n.applyRaw(data)
			got := fmt.Sprintf("result %x\n%s", r[0].AppendTo(nil), n.dump())
			if *write {
				writeNew(t, goldenFile(g, "state"), []byte(got))
			}

			want, err := os.ReadFile(goldenFile(g, "state"))
			require.NoError(t, err)
			assert.Equal(t, string(want), got, "state after replay: %s", want)
		})
	}

	t.Run("entries of level 1 at level 2", checkEarlierEntriesAtLevel2)
	for level, scripts := range goldenLogs() {
		checkGoldenLogs(t, level, scripts)
	}
}

// TestEveryKindHasItsGoldenPair checks that every command kind and version has a pair of golden files, and
// that no pair is unused.
func TestEveryKindHasItsGoldenPair(t *testing.T) {
	kinds, files := map[command.Kind]bool{}, map[string]bool{}
	for _, g := range goldenCases() {
		kinds[g.make.Kind()] = true
		files[goldenFile(g, "entry")], files[goldenFile(g, "state")] = true, true
	}
	for k := range command.Kind(1 << 12) {
		for version := range uint8(4) {
			if _, err := command.New(k, version); err == nil && (!kinds[k] || version != command.Version) {
				t.Errorf("kind %d version %d has no golden pair", k, version)
			}
		}
	}
	paths, err := filepath.Glob("testdata/*_v*.*")
	require.NoError(t, err)
	for _, path := range paths {
		assert.True(t, files[path], "%s is read by no test", path)
	}
	for path := range files {
		_, err := os.Stat(path)
		assert.NoError(t, err)
	}
}
