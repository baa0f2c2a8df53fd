package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	membersResponse = `[{"id":"n1","role":"leader","suffrage":"voter","state":"alive","api_addr":"10.0.0.1:9763","cluster_addr":"10.0.0.1:9764","applied_index":42,"last_contact_ms":0,"disk_free_bytes":1610612736},
{"id":"n2","role":"follower","suffrage":"voter","state":"alive","api_addr":"10.0.0.2:9763","cluster_addr":"10.0.0.2:9764","applied_index":41,"last_contact_ms":1250},
{"id":"n3","role":"follower","suffrage":"voter","state":"left\u001b[31m","api_addr":"10.0.0.3:9763","cluster_addr":"10.0.0.3:9764","applied_index":40,"last_contact_ms":null},
{"id":"i1","role":"follower","suffrage":"nonvoter","state":"alive","api_addr":"","cluster_addr":"","applied_index":42,"last_contact_ms":3}]`
	clientResponse = `{"client_id":"orders","client_name":"Orders","client_secret":"s3cr3t","grant_types":["client_credentials"],"scope":"read write","enabled":true}`
)

// TestCommandsSendRequestsAndPrintResponses runs every API command against a fake node and checks its request and output.
func TestCommandsSendRequestsAndPrintResponses(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, args, stdin, method, target, sends string
		status                                   int
		answer                                   string
		shows                                    []string // in the table
		code                                     int
	}{
		{name: "members", args: "operator members", method: "GET", target: "/admin/v1/cluster/members", answer: membersResponse,
			shows: []string{"ID  ROLE", "n1  leader", "1.5 GiB", "1.3s", "left [31m", "i1  follower  nonvoter"}},
		{name: "status", args: "operator status", method: "GET", target: "/admin/v1/cluster/status",
			answer: `{"node_id":"n1","state":"leader","leader_id":"n1","term":3,"applied_index":42,"commit_index":42,"revocation_head":7,"feature_level":1,"healthy":true}`,
			shows:  []string{"node_id          n1", "revocation_head  7", "healthy          true"}},
		{name: "an unhealthy cluster fails", args: "operator status", method: "GET", target: "/admin/v1/cluster/status",
			answer: `{"node_id":"n1","healthy":false}`, shows: []string{"healthy  false", "the cluster is not healthy"}, code: 1},
		{name: "expiring", args: "operator expiring", method: "GET", target: "/admin/v1/cluster/expiring?limit=1000&within=30d",
			answer: `{"items":[{"kind":"client_secret","id":"shop"}]}`, shows: []string{"client_secret", "shop"}},
		{name: "expiring in a tenant", args: "operator expiring --tenant acme --within 7d", method: "GET",
			target: "/t/acme/admin/v1/expiring?limit=1000&within=7d", answer: `{"items":[]}`, shows: []string{"nothing expires within 7d"}},
		{name: "log level", args: "operator log-level debug", method: "POST", target: "/admin/v1/cluster/log-level",
			sends: `{"level":"debug","ttl":"1h"}`, answer: `{"nodes":[{"node_id":"n1","level":"debug"}]}`, shows: []string{"n1", "debug"}},
		{name: "checksum", args: "operator checksum", method: "GET", target: "/admin/v1/cluster/checksum",
			answer: `{"applied_index":42,"checksum":"abcd"}`, shows: []string{"checksum       abcd"}},
		{name: "join token", args: "operator join-token --ttl 1h", method: "POST", target: "/admin/v1/cluster/join-tokens",
			sends:  `{"ttl":"1h","suffrage":"voter"}`,
			status: 201, answer: `{"token":"krj1_x","expires_at":1700000000,"command":"keyraft server --join a:1 --join-token krj1_x"}`, shows: []string{"krj1_x", "keyraft server --join a:1"}},
		{name: "join token of an issuer node", args: "operator join-token --non-voter", method: "POST",
			target: "/admin/v1/cluster/join-tokens", sends: `{"ttl":"10m","suffrage":"nonvoter"}`,
			answer: `{"token":"krj1_x"}`, shows: []string{"krj1_x"}},
		{
			name: "remove", args: "operator remove n3 --yes", method: "DELETE", target: "/admin/v1/cluster/members/n3",
			status: 204, shows: []string{"removed n3; its data folder cannot rejoin"},
		},
		{
			name: "remove by force, with an odd id", args: "operator remove a/b --yes --force", method: "DELETE",
			target: "/admin/v1/cluster/members/a%2Fb?force=true", status: 204, shows: []string{"removed a/b"},
		},
		{
			name: "promote", args: "operator promote i1", method: "POST", target: "/admin/v1/cluster/members/i1/promote",
			status: 204, shows: []string{"i1 votes now"},
		},
		{
			name: "transfer leadership", args: "operator transfer-leader --to n2", method: "POST",
			target: "/admin/v1/cluster/transfer-leader", sends: `{"id":"n2"}`, answer: `{"leader_id":"n2"}`, shows: []string{"leader_id  n2"},
		},
		{
			name: "transfer leadership to anyone", args: "operator transfer-leader", method: "POST",
			target: "/admin/v1/cluster/transfer-leader", sends: `{}`, answer: `{}`, shows: []string{"leadership was handed over"},
		},
		{
			name: "reset the clock", args: "operator reset-clock --yes", method: "POST",
			target: "/admin/v1/cluster/reset-clock", sends: `{}`, answer: `{}`, shows: []string{"the cluster time was set back"},
		},
		{name: "key list", args: "operator key list", method: "GET", target: "/admin/v1/keys", answer: `{"items":[{"kid":"k1","alg":"ES256","state":"active","created_at":1700000000}]}`,
			shows: []string{"k1", "active", "2023-11-14T22:13:20Z"}},
		{
			name: "key rotate with a receipt", args: "operator key rotate --emergency --yes --wait gateways",
			method: "POST", target: "/admin/v1/keys/rotate?timeout=5s&wait=gateways", sends: `{"emergency":true}`,
			answer: `{"seq":7,"head":7,"complete":true,"receipt":[{"gateway":"edge1","ok":true}]}`, shows: []string{"revoked\n", "edge1"},
		},
		{
			name: "key rotate", args: "operator key rotate --alg RS256 --emergency", method: "POST",
			target: "/admin/v1/keys/rotate", sends: `{"alg":"RS256","emergency":true}`, answer: `{"kid":"k2"}`, shows: []string{"kid  k2"},
		},
		{
			name: "key rotate to a signer", args: "operator key rotate --signer hsm", method: "POST",
			target: "/admin/v1/keys/rotate", sends: `{"signer":"hsm"}`, answer: `{"kid":"k2"}`, shows: []string{"kid  k2"},
		},
		{name: "key signers", args: "operator key signers", method: "GET", target: "/admin/v1/signers", answer: `{"items":[{"name":"hsm","kind":"pkcs11","algs":["ES256","RS256"],"available":true}]}`,
			shows: []string{"hsm", "pkcs11", "RS256"}},
		{
			name: "cluster key rotate", args: "operator key rotate hash", method: "POST", target: "/admin/v1/cluster/keys/hash/rotate",
			sends: `{}`, status: 200, answer: `{"name":"hash","version":2,"state":"active","created_at":1}`, shows: []string{"version     2"},
		},
		{
			name: "cluster key rotate in an emergency", args: "operator key rotate code --emergency --yes",
			method: "POST", target: "/admin/v1/cluster/keys/code/rotate", sends: `{"emergency":true}`, status: 200,
			answer: `{"name":"code","version":3,"state":"active","created_at":1}`, shows: []string{"version     3"},
		},
		{
			name: "gossip key rotate", args: "operator key rotate gossip --pool gateways", method: "POST",
			target: "/admin/v1/cluster/gossip-keys/rotate", sends: `{"pool":"gateways"}`, status: 204, shows: []string{"the gossip key was rotated"},
		},
		{name: "agent create", args: "agent create --name planner --owner alice --purpose Plans --expires 2030-01-01T00:00:00Z --scope read --may-start-agents=false", method: "POST", target: "/admin/v1/agents",
			sends: `{"name":"planner","owner":"alice","purpose":"Plans","expires_at":1893456000,"scope":"read","may_start_agents":false}`, status: 201, answer: `{"id":"p1","client_secret":"s3cr3t"}`, shows: []string{"s3cr3t"}},
		{
			name: "agent list", args: "agent list", method: "GET", target: "/admin/v1/agents",
			answer: `{"items":[{"id":"p1","owner_name":"alice","last_token":{"issued_at":1700000000}}]}`, shows: []string{"alice", "2023-11-14T22:13:20Z"},
		},
		{
			name: "agent get", args: "agent get p1", method: "GET", target: "/admin/v1/agents/~cDE",
			answer: `{"id":"p1"}`, shows: []string{"id  p1"},
		},
		{
			name: "agent update", args: "agent update p1 --expires 1893456000", method: "PATCH",
			target: "/admin/v1/agents/~cDE", sends: `{"expires_at":1893456000}`, answer: `{"id":"p1"}`, shows: []string{"id  p1"},
		},
		{name: "agent tree", args: "agent tree p1", method: "GET", target: "/admin/v1/agents/~cDE/tree",
			answer: `{"agents":[{"id":"p1"},{"id":"c1","parent":"p1"},{"id":"c2","parent":"p1"},{"id":"g1","parent":"c1"}],"tokens":[{"id":"t2","parent":"t1","subject":"u1","subject_name":"alice"},{"id":"t1"}]}`,
			shows:  []string{"\n  c1 ", "-\n    g1 ", "\nt1 ", "\n  t2 ", "alice", "a node did not answer"}},
		{name: "agent stop", args: "agent stop p1", method: "POST", target: "/admin/v1/agents/~cDE/stop?timeout=5s&wait=gateways", sends: `{}`,
			answer: `{"seq":7,"head":7,"complete":true,"receipt":[{"gateway":"edge","ok":true,"head":7,"ms":3}]}`, shows: []string{"revoked\n", "edge"}},
		{
			name: "agent stop of a user", args: "agent stop --user alice --wait none", method: "POST",
			target: "/admin/v1/stops", sends: `{"user":"alice"}`, answer: `{"seq":7,"head":7}`, shows: []string{"revoked\n"},
		},
		{name: "agent stop of a tree, unconfirmed", args: "agent stop --tree t1", method: "POST",
			target: "/admin/v1/stops?timeout=5s&wait=gateways", sends: `{"root":"t1"}`,
			answer: `{"seq":7,"head":7,"complete":false,"receipt":[{"gateway":"edge","ok":false}]}`, shows: []string{"edge"}, code: 1},
		{
			name: "agent resume", args: "agent resume p1", method: "POST", target: "/admin/v1/agents/~cDE/resume",
			sends: `{}`, answer: `{"id":"p1"}`, shows: []string{"resumed p1"},
		},
		{
			name: "agent delete", args: "agent delete p1 --yes", method: "DELETE", target: "/admin/v1/agents/~cDE",
			status: 204, shows: []string{"p1"},
		},
		{name: "application create", args: "application create Orders --description Sells --group staff --share-with acme --attribute cost=42", method: "POST", target: "/devportal/v1/applications",
			sends: `{"name":"Orders","description":"Sells","groups":["staff"],"tenants":["acme"],"attributes":{"cost":"42"}}`, status: 201, answer: `{"id":"a1","name":"Orders"}`, shows: []string{"id    a1"}},
		{
			name: "api-key list", args: "api-key list a1", method: "GET", target: "/devportal/v1/applications/a1/api-keys",
			answer: `{"items":[{"id":"k1","apis":["orders"],"state":"active"}]}`, shows: []string{"k1", "orders"},
		},
		{
			name: "api-key regenerate", args: "api-key regenerate a1 k1 --yes", method: "POST",
			target: "/devportal/v1/applications/a1/api-keys/k1/regenerate", answer: `{"id":"k2","key":"krk1_new"}`, shows: []string{"krk1_new"},
		},
		{
			name: "application update", args: "application update a1 --name Other", method: "PATCH",
			target: "/devportal/v1/applications/a1", sends: `{"name":"Other"}`, answer: `{"id":"a1"}`, shows: []string{"a1"},
		},
		{name: "application key create", args: "application key create a1 --key-manager kc --key-type SANDBOX --grant client_credentials --scope read --set pkceMandatory=true", method: "POST", target: "/devportal/v1/applications/a1/keys",
			sends:  `{"key_manager":"kc","key_type":"SANDBOX","grant_types":["client_credentials"],"redirect_uris":null,"scopes":["read"],"additional_properties":{"pkceMandatory":true}}`,
			status: 201, answer: `{"id":"k1","consumer_secret":"s3cr3t"}`, shows: []string{"consumer_secret  s3cr3t"}},
		{
			name: "application key update", args: "application key update a1 k1 --scope read", method: "PUT",
			target: "/devportal/v1/applications/a1/keys/k1", sends: `{"grant_types":null,"redirect_uris":null,"scopes":["read"]}`, answer: `{"id":"k1"}`, shows: []string{"k1"},
		},
		{
			name: "application key delete, owed", args: "application key delete a1 k1 --yes", method: "DELETE",
			target: "/devportal/v1/applications/a1/keys/k1", status: 202, answer: `{"id":"k1","state":"pending","detail":"left at kc"}`, shows: []string{"left at kc"},
		},
		{
			name: "application key new secret", args: "application key rotate-secret a1 k1 -y", method: "POST",
			target: "/devportal/v1/applications/a1/keys/k1/secrets", status: 201, answer: `{"consumer_secret":"s3cr3t"}`, shows: []string{"s3cr3t"},
		},
		{
			name: "application key new secret with an end", args: "application key rotate-secret a1 k1 --keep 10m --secret-expires 1h -y",
			method: "POST", target: "/devportal/v1/applications/a1/keys/k1/secrets", sends: `{"expires_in":3600,"keep":600}`,
			status: 201, answer: `{"consumer_secret":"s3cr3t"}`, shows: []string{"s3cr3t"},
		},
		{
			name: "application key token", args: "application key token a1 k1 --scope read", method: "POST",
			target: "/devportal/v1/applications/a1/keys/k1/token", sends: `{"scopes":["read"]}`, answer: `{"access_token":"t"}`, shows: []string{"access_token  t"},
		},
		{
			name: "application reconcile", args: "application reconcile kc --repair --yes", method: "POST",
			target: "/admin/v1/key-managers/kc/reconcile", answer: `{"items":[{"only":"there","consumer_key":"c9","repaired":true}],"both_sides":true}`, shows: []string{"there  c9"},
		},
		{
			name: "application reconcile, of a server that lists no clients", args: "application reconcile kc", method: "GET",
			target: "/admin/v1/key-managers/kc/reconcile", answer: `{"items":[],"both_sides":false}`, shows: []string{"every key has its client at the key manager"},
		},
		{name: "client create", args: `client create --id orders --name Orders --grant client_credentials --scope read|write --token-lifetime 10m --token-format opaque --token-reuse --token-alg EdDSA --auth-method client_secret_post --introspection audience --resource https://a --redirect-uri https://b --set software_version=10 --set note=x`,
			method: "POST", target: "/admin/v1/clients",
			sends:  `{"client_id":"orders","client_name":"Orders","grant_types":["client_credentials"],"scope":"read write","access_token_lifetime":600,"access_token_format":"opaque","token_reuse":true,"access_token_signed_response_alg":"EdDSA","token_endpoint_auth_method":"client_secret_post","introspection":"audience","resources":["https://a"],"redirect_uris":["https://b"],"software_version":"10","note":"x"}`,
			status: 201, answer: clientResponse, shows: []string{"client_secret  s3cr3t", "scope          read write"}},
		{name: "client create from standard input", args: "client create --file - --scope read",
			stdin: `{"client_name":"a","scope":"write"}`, method: "POST", target: "/admin/v1/clients",
			sends: `{"client_name":"a","scope":"read"}`, status: 201, answer: clientResponse, shows: []string{"orders"}},
		{
			name: "client usage", args: "client usage orders", method: "GET", target: "/admin/v1/clients/orders/usage",
			answer: `{"tokens":7,"secrets":[{"state":"previous","last_used_at":86400}],"refusals":[{"cause":"wrong client secret"}]}`,
			shows:  []string{"7 issued", "1970-01-02T00:00:00Z", "wrong client secret", "A node did not answer"},
		},
		{
			name: "refusals of a client", args: "refusals --client orders", method: "GET",
			target: "/admin/v1/refusals?client_id=orders&consistency=stale&limit=50",
			answer: `{"items":[{"at_ms":86400000,"cause":"unknown client"}]}`, shows: []string{"1970-01-02T00:00:00Z", "unknown client"},
		},
		{
			name: "one refusal", args: "refusals r-1", method: "GET", target: "/admin/v1/refusals?consistency=stale&limit=50&request_id=r-1",
			answer: `{"items":[{"at_ms":86400000,"node":"n2"}],"complete":true}`, shows: []string{"1970-01-02T00:00:00Z", "n2"},
		},
		{
			name: "client get", args: "client get orders", method: "GET", target: "/admin/v1/clients/orders",
			answer: clientResponse, shows: []string{"grant_types    client_credentials"},
		},
		{
			name: "client update", args: "client update orders --enabled=false --scope=", method: "PATCH",
			target: "/admin/v1/clients/orders", sends: `{"enabled":false,"scope":""}`, answer: clientResponse, shows: []string{"orders"},
		},
		{name: "client claims", args: "client update orders --token-claim roles=roles --token-claim office=attribute:office --set access_token_encrypted_response_alg=ECDH-ES", method: "PATCH", target: "/admin/v1/clients/orders",
			sends: `{"claim_rules":[{"claim":"roles","source":"roles"},{"claim":"office","source":"attribute:office"}],"access_token_encrypted_response_alg":"ECDH-ES"}`, answer: clientResponse, shows: []string{"orders"}},
		{
			name: "client fixed claims", args: "client update orders --fixed-claim a=false --fixed-claim b=text --role clerk", method: "PATCH",
			target: "/admin/v1/clients/orders", answer: clientResponse, shows: []string{"orders"},
			sends: `{"claim_rules":[{"claim":"a","value":false},{"claim":"b","value":"text"}],"roles":["clerk"]}`,
		},
		{
			name: "token preview", args: "token preview orders --user u1", method: "POST", target: "/admin/v1/clients/orders/token-preview",
			sends: `{"user":"u1"}`, answer: `{"access_token":{"policy":"readonly"},"introspection":{}}`, shows: []string{"readonly"},
		},
		{
			name: "client replace", args: "client update orders --replace --file -", stdin: `{"client_name":"x"}`,
			method: "PUT", target: "/admin/v1/clients/orders", sends: `{"client_name":"x"}`, answer: clientResponse, shows: []string{"orders"},
		},
		{
			name: "client delete", args: "client delete orders", method: "DELETE", target: "/admin/v1/clients/orders",
			status: 204, shows: []string{"deleted orders"},
		},
		{name: "user create with a password from standard input",
			args: "user create alice --password-file - --email a@b --role staff,admin --second-factor --set locale=de", stdin: "a long phrase\r\n", method: "POST", target: "/admin/v1/users",
			sends: `{"username":"alice","password":"a long phrase","email":"a@b","roles":["staff","admin"],"second_factor":true,"locale":"de"}`, status: 201, answer: userResponse, shows: []string{"username  alice"}},
		{name: "user create without a password", args: "user create alice --no-password --file -",
			stdin: `{"name":"Alice"}`, method: "POST", target: "/admin/v1/users",
			sends: `{"username":"alice","name":"Alice"}`, status: 201, answer: userResponse, shows: []string{"username  alice"}},
		{
			name: "user get", args: "user get u1", method: "GET", target: "/admin/v1/users/u1", answer: userResponse,
			shows: []string{"username  alice"},
		},
		{
			name: "user update", args: "user update u1 --enabled=false --username bob", method: "PATCH",
			target: "/admin/v1/users/u1", sends: `{"enabled":false,"username":"bob"}`, answer: userResponse, shows: []string{"alice"},
		},
		{
			name: "user set-password", args: "user set-password u1 --password-file -", stdin: "another phrase",
			method: "POST", target: "/admin/v1/users/u1/password", sends: `{"password":"another phrase"}`,
			answer: userResponse, shows: []string{"username  alice"},
		},
		{
			name: "user set-password for the time being", args: "user set-password u1 --password-file - --must-change",
			stdin: "another phrase", method: "POST", target: "/admin/v1/users/u1/password",
			sends: `{"password":"another phrase","must_change_password":true}`, answer: userResponse, shows: []string{"username  alice"},
		},
		{
			name: "user update that asks for a new password", args: "user update u1 --must-change-password",
			method: "PATCH", target: "/admin/v1/users/u1", sends: `{"must_change_password":true}`, answer: userResponse, shows: []string{"alice"},
		},
		{
			name: "user reset-password by a link", args: "user reset-password u1 --link", method: "POST",
			target: "/admin/v1/users/u1/reset-link", status: 201,
			answer: `{"url":"https://id.example/reset?token=u1.x","expires_at":1700000000}`, shows: []string{"https://id.example/reset?token=u1.x", "2023-11-14"},
		},
		{
			name: "user reset-password by mail", args: "user reset-password u1 --mail", method: "POST",
			target: "/admin/v1/users/u1/mail", sends: `{"kind":"password_reset"}`, status: 200,
			answer: `{"to":"a@example.com","expires_at":1700000000}`, shows: []string{"a password reset link was sent to a@example.com"},
		},
		{
			name: "user invite", args: "user invite u1", method: "POST", target: "/admin/v1/users/u1/mail",
			sends: `{"kind":"invitation"}`, status: 200, answer: `{"to":"a@example.com","expires_at":1700000000}`, shows: []string{"an invitation was sent to a@example.com"},
		},
		{
			name: "user invite to a known address", args: "user invite u1 --to a@example.com", method: "POST",
			target: "/admin/v1/users/u1/mail", sends: `{"kind":"invitation","to":"a@example.com"}`, status: 200,
			answer: `{"to":"a@example.com"}`, shows: []string{"a@example.com"},
		},
		{
			name: "user reset-password to a known address", args: "user reset-password u1 --mail --to a@example.com",
			method: "POST", target: "/admin/v1/users/u1/mail", sends: `{"kind":"password_reset","to":"a@example.com"}`,
			status: 200, answer: `{"to":"a@example.com"}`, shows: []string{"a@example.com"},
		},
		{
			name: "user verify-email", args: "user verify-email u1", method: "POST", target: "/admin/v1/users/u1/mail",
			sends: `{"kind":"verification"}`, status: 200, answer: `{"to":"a@example.com","expires_at":1700000000}`, shows: []string{"a verification link was sent to a@example.com"},
		},
		{
			name: "operator test-mail", args: "operator test-mail a@example.com", method: "POST",
			target: "/admin/v1/cluster/test-mail", sends: `{"to":"a@example.com"}`, status: 204, shows: []string{"the mail server accepted a test mail for a@example.com"},
		},
		{
			name: "user reset-password that ends the link", args: "user reset-password u1 --withdraw",
			method: "DELETE", target: "/admin/v1/users/u1/reset-link", status: 204, shows: []string{"the password reset link of u1 was revoked"},
		},
		{
			name: "tenant set of the password policy", args: "tenant set acme password_min_length=14 lockout_window=10m", method: "PATCH",
			target: "/admin/v1/tenants/acme", sends: `{"password_min_length":14,"lockout_window":"10m"}`, answer: `{"id":"acme"}`, shows: []string{"acme"},
		},
		{
			name: "user unlock by name", args: "user unlock @CORP/alice", method: "DELETE",
			target: "/admin/v1/lockouts/~Q09SUC9hbGljZQ", status: 204, shows: []string{"@CORP/alice may try again"},
		},
		{
			name: "user unlock", args: "user unlock u1", method: "DELETE", target: "/admin/v1/users/u1/lockout",
			status: 204, shows: []string{"u1 may try again"},
		},
		{
			name: "user end-logins", args: "user end-logins u1", method: "DELETE", target: "/admin/v1/users/u1/logins",
			status: 204, shows: []string{"logins of u1 have ended"},
		},
		{name: "user delete", args: "user delete u1", method: "DELETE", target: "/admin/v1/users/u1", status: 204, shows: []string{"deleted u1"}},
		{
			name: "user sessions list", args: "user sessions list u1", method: "GET", target: "/admin/v1/users/u1/sessions",
			answer: `{"items":[{"id":"s1","auth_time":1700000000,"amr":["pwd","otp"],"address":"192.0.2.7"}]}`, shows: []string{"s1", "2023-11-14", "pwd", "192.0.2.7"},
		},
		{
			name: "user grants end", args: "user grants end u1 g1", method: "DELETE",
			target: "/admin/v1/users/u1/grants/g1", status: 204, shows: []string{"g1 has ended"},
		},
		{
			name: "user sessions end", args: "user sessions end u1 s/1", method: "DELETE",
			target: "/admin/v1/users/u1/sessions/s%2F1", status: 204, shows: []string{"s/1 has ended"},
		},
		{
			name: "user consents list", args: "user consents list u1", method: "GET", target: "/admin/v1/users/u1/consents",
			answer: `{"items":[{"client_id":"web","scopes":["openid"],"granted_at":1700000000}]}`, shows: []string{"web", "openid"},
		},
		{
			name: "user consents forget", args: "user consents forget u1 web", method: "DELETE",
			target: "/admin/v1/users/u1/consents/web", status: 204, shows: []string{"web no longer has the user's consent"},
		},
		{
			name: "user factors list", args: "user factors list u1", method: "GET", target: "/admin/v1/users/u1/credentials",
			answer: `{"items":[{"id":"k1","kind":"passkey","name":"phone","created_at":1700000000}]}`, shows: []string{"k1", "passkey", "phone"},
		},
		{
			name: "user factors list without any", args: "user factors list u1", method: "GET",
			target: "/admin/v1/users/u1/credentials", answer: `{"items":[]}`, shows: []string{"no second factor"},
		},
		{
			name: "user factors remove", args: "user factors remove u1 k1", method: "DELETE",
			target: "/admin/v1/users/u1/credentials/k1", status: 204, shows: []string{"k1 is removed"},
		},
		{
			name: "locked users", args: "user list --locked --search ali", method: "GET",
			target: "/admin/v1/users?locked=true&search=ali", answer: `{"items":[{"id":"u1","username":"alice","locked_until":1795521600}]}`, shows: []string{"u1  alice", "2026-11-24"},
		},
		{
			name: "user list", args: "user list", method: "GET", target: "/admin/v1/users",
			answer: `{"items":[` + userResponse + `]}`, shows: []string{"u1  alice"},
		},
		{name: "scope create", args: "scope create orders:read --role clerk --role head --include a --display-name Orders --claim office", method: "POST", target: "/admin/v1/scopes",
			sends: `{"name":"orders:read","roles":["clerk","head"],"includes":["a"],"display_name":"Orders","claims":["office"]}`, status: 201, answer: `{"name":"orders:read"}`, shows: []string{"orders:read"}},
		{
			name: "scope get, with a slash", args: "scope get https://a/b", method: "GET",
			target: "/admin/v1/scopes/~aHR0cHM6Ly9hL2I", answer: `{"name":"https://a/b"}`, shows: []string{"https://a/b"},
		},
		{
			name: "scope update", args: "scope update x --replace-role=", method: "PATCH", target: "/admin/v1/scopes/~eA",
			sends: `{"roles":[]}`, answer: `{"name":"x"}`, shows: []string{"x"},
		},
		{
			name: "scope list", args: "scope list", method: "GET", target: "/admin/v1/scopes",
			answer: `{"items":[{"name":"x","roles":["clerk"]}]}`, shows: []string{"x     -    clerk"},
		},
		{
			name: "role delete by force", args: "role delete clerk --force --yes", method: "DELETE",
			target: "/admin/v1/roles/~Y2xlcms?force=true", status: 204, shows: []string{"deleted clerk"},
		},
		{
			name: "group create", args: "group create staff --role clerk", method: "POST", target: "/admin/v1/groups",
			sends: `{"name":"staff","roles":["clerk"]}`, status: 201, answer: `{"name":"staff"}`, shows: []string{"staff"},
		},
		{
			name: "tenant list", args: "tenant list", method: "GET", target: "/admin/v1/tenants",
			answer: `{"items":[{"id":"acme","enabled":true}]}`, shows: []string{"acme"},
		},
		{
			name: "tenant set of client documents", args: `tenant set acme client_id_metadata_documents=all`, method: "PATCH",
			target: "/admin/v1/tenants/acme", sends: `{"client_id_metadata_documents":"all"}`, answer: `{"id":"acme"}`, shows: []string{"acme"},
		},
		{
			name: "client get of a URL", args: "client get https://a.example/c", method: "GET",
			target: "/admin/v1/clients/~aHR0cHM6Ly9hLmV4YW1wbGUvYw", answer: `{"client_id":"https://a.example/c"}`, shows: []string{"https://a.example/c"},
		},
		{name: "tenant set", args: `tenant set acme refresh_idle_lifetime=8h narrow_scopes=true refresh_grace=null`, method: "PATCH", target: "/admin/v1/tenants/acme",
			sends: `{"refresh_idle_lifetime":"8h","narrow_scopes":true,"refresh_grace":null}`, answer: `{"id":"acme"}`, shows: []string{"acme"}},
		{name: "tenant create", args: "tenant create acme --display-name Acme --host login.acme.example --accent #0a7d32 access_token_lifetime=10m", method: "POST", target: "/admin/v1/tenants",
			sends:  `{"id":"acme","display_name":"Acme","hosts":["login.acme.example"],"branding":{"accent":"#0a7d32"},"access_token_lifetime":"10m"}`,
			status: 201, answer: `{"id":"acme"}`, shows: []string{"id  acme"}},
		{name: "tenant update", args: "tenant update acme --host= --logo https://a.example/l.svg --brand A --background #ffffff", method: "PATCH", target: "/admin/v1/tenants/acme",
			sends: `{"hosts":[],"branding":{"logo_uri":"https://a.example/l.svg","name":"A","background":"#ffffff"}}`, answer: `{"id":"acme"}`, shows: []string{"acme"}},
		{
			name: "tenant suspend", args: "tenant suspend acme", method: "POST", target: "/admin/v1/tenants/acme/suspend",
			answer: `{"id":"acme","state":"suspended"}`, shows: []string{"suspended acme"},
		},
		{
			name: "tenant resume", args: "tenant resume acme", method: "POST", target: "/admin/v1/tenants/acme/resume",
			answer: `{"id":"acme","state":"active"}`, shows: []string{"resumed acme"},
		},
		{
			name: "scope usage", args: "scope usage read", method: "GET", target: "/admin/v1/scopes/~cmVhZA/usage",
			answer: `{"counts":{"api":2},"used_by":[{"kind":"api","tenant":"default","name":"orders"}],"whole":true}`, shows: []string{"orders"},
		},
		{
			name: "key manager usage", args: "key-manager usage corp", method: "GET",
			target: "/admin/v1/key-managers/~Y29ycA/usage", answer: `{"counts":{},"used_by":[],"whole":true}`, shows: []string{"whole"},
		},
		{
			name: "key manager scopes", args: "key-manager scopes corp --push", method: "POST",
			target: "/admin/v1/key-managers/~Y29ycA/scopes", answer: `{"items":[{"name":"read","there":true}]}`, shows: []string{"read   true"},
		},
		{
			name: "tenant delete that waits no longer", args: "tenant delete acme --abandon --no-wait --yes", method: "DELETE",
			target: "/admin/v1/tenants/acme?abandon=true", status: 202, answer: `{"id":"acme","state":"deleting"}`, shows: []string{"acme is being deleted"},
		},
		{
			name: "tenant delete without waiting", args: "tenant delete acme --force --no-wait --yes", method: "DELETE",
			target: "/admin/v1/tenants/acme?force=true", status: 202, answer: `{"id":"acme","state":"deleting"}`, shows: []string{"acme is being deleted"},
		},
		{
			name: "tenant token create", args: "tenant token create acme --name CI --ttl 1h", method: "POST",
			target: "/admin/v1/tenants/acme/admin-tokens", sends: `{"name":"CI","ttl":"1h"}`, status: 201,
			answer: `{"id":"t1","token":"s3cr3t"}`, shows: []string{"token  s3cr3t"},
		},
		{
			name:   "api for an MCP server",
			args:   "api create shop --kind mcp --audience https://mcp.example/mcp --scope read --tool delete=admin,write --mcp-rule resources/read=files",
			method: "POST", target: "/admin/v1/apis",
			sends: `{"audience":["https://mcp.example/mcp"],"kind":"mcp","name":"shop","operations":[{"scopes":["admin","write"],"tool":"delete"},{"mcp_method":"resources/read","scopes":["files"]}],"scopes":["read"]}`, status: 201, answer: `{"name":"shop","kind":"mcp"}`, shows: []string{"mcp"},
		},
		{
			name: "token explain for a tool", args: "token explain abc --api shop --tool delete", method: "POST",
			target: "/admin/v1/explain", sends: `{"api":"shop","token":"abc","tool":"delete"}`, answer: `{"accepted":true,"rule":"issuer"}`, shows: []string{"accepted"},
		},
		{
			name: "api with key headers", args: "api update orders --api-key-header A,B --api-key-header C",
			method: "PATCH", target: "/admin/v1/apis/~b3JkZXJz",
			sends: `{"api_key_header":"A,B,C"}`, status: 200, answer: `{"name":"orders"}`, shows: []string{"orders"},
		},
		{
			name: "api with a rule", args: "api update orders --subscription self-service --subscription-role staff --sandbox --token-typ JWT",
			method: "PATCH", target: "/admin/v1/apis/~b3JkZXJz",
			sends: `{"access_token_typ":"JWT","subscription":"self_service","subscription_role":"staff","sandbox":true}`, status: 200, answer: `{"name":"orders","warnings":["make the API check aud"]}`, shows: []string{"make the API check aud"},
		},
		{
			name: "tenant token list", args: "tenant token list acme", method: "GET",
			target: "/admin/v1/tenants/acme/admin-tokens", answer: `{"items":[{"id":"t1","name":"CI","created_at":1700000000}]}`, shows: []string{"t1", "CI", "2023-11-14"},
		},
		{
			name: "tenant token delete", args: "tenant token delete acme t/1", method: "DELETE",
			target: "/admin/v1/tenants/acme/admin-tokens/t%2F1", status: 204, shows: []string{"deleted t/1"},
		},
		{
			name: "operator admin-token create", args: "operator admin-token create --name ops", method: "POST",
			target: "/admin/v1/admin-tokens", sends: `{"name":"ops"}`, status: 201, answer: `{"id":"t1","token":"s3cr3t"}`,
			shows: []string{"token  s3cr3t"},
		},
		{
			name: "operator admin-token delete", args: "operator admin-token delete bootstrap --yes",
			method: "DELETE", target: "/admin/v1/admin-tokens/bootstrap", status: 204, shows: []string{"deleted bootstrap"},
		},
		{
			name: "key manager enable", args: "key-manager enable kc", method: "PATCH",
			target: "/admin/v1/key-managers/~a2M", sends: `{"enabled":true}`, answer: `{"name":"kc"}`, shows: []string{"kc"},
		},
		{
			name: "key manager, a new secret of its connection", args: "key-manager update kc --connection client_secret=s3cret", method: "PATCH",
			target: "/admin/v1/key-managers/~a2M", sends: `{"connection":{"client_secret":"s3cret"}}`, answer: `{"name":"kc"}`, shows: []string{"kc"},
		},
		{
			name: "key manager disable", args: "key-manager disable kc --yes", method: "PATCH",
			target: "/admin/v1/key-managers/~a2M", sends: `{"enabled":false}`, answer: `{"name":"kc"}`,
			shows: []string{"gateways refuse its tokens"},
		},
		{
			name: "key manager notify credential", args: "key-manager notify-credential kc", method: "POST",
			target: "/admin/v1/key-managers/~a2M/notify-credential", answer: `{"credential":"krn1_x.y"}`, shows: []string{"krn1_x.y"},
		},
		{
			name: "key manager check", args: "key-manager check kc", method: "POST", sends: `{}`,
			target: "/admin/v1/key-managers/~a2M/check", answer: `[{"step":"keys","ok":true,"detail":"2 for signatures"}]`, shows: []string{"2 for signatures"},
		},
		// Scripts notice what failed.
		{
			name: "key manager check that finds a fault", args: "key-manager check kc", method: "POST", sends: `{}`,
			target: "/admin/v1/key-managers/~a2M/check",
			answer: `[{"step":"keys","ok":false,"detail":"none","fix":"give some"},{"step":"token","ok":true}]`, shows: []string{"keys", "give some", "1 of 2 steps went wrong"}, code: 1,
		},
		{
			name: "key manager scopes that failed", args: "key-manager scopes corp --push", method: "POST",
			target: "/admin/v1/key-managers/~Y29ycA/scopes",
			answer: `{"items":[{"name":"buy","there":false,"error":"the realm has no role buyer"},{"name":"read","there":true}]}`, shows: []string{"no role buyer", "1 of 2 scopes could not be written there"}, code: 1,
		},
		{
			name: "application reconcile that failed", args: "application reconcile kc --repair --yes",
			method: "POST", target: "/admin/v1/key-managers/kc/reconcile",
			answer: `{"items":[{"only":"there","consumer_key":"c9","error":"refused"}],"both_sides":true}`, shows: []string{"refused", "1 of 1 differences"}, code: 1,
		},
		{
			name: "api create with a public operation", args: "api create shop --public GET|/health", method: "POST",
			target: "/admin/v1/apis", sends: `{"name":"shop","operations":[{"method":"GET","path":"/health","scopes":[],"public":true}]}`, answer: `{"name":"shop"}`, shows: []string{"shop"},
		},
		{
			name: "token explain for a gateway with an audience", args: "token explain t --audience a",
			method: "POST", target: "/admin/v1/explain", sends: `{"token":"t","audience":["a"]}`,
			answer: `{"accepted":true,"rule":"scope"}`, shows: []string{"accepted"},
		},
		{
			name: "token explain", args: "token explain t --api orders", method: "POST", target: "/admin/v1/explain",
			sends: `{"token":"t","api":"orders"}`, answer: `{"accepted":true,"rule":"scope"}`, shows: []string{"accepted"},
		},
		{
			name: "token explain of a refused one", args: "token explain t --api orders", method: "POST",
			target: "/admin/v1/explain", sends: `{"token":"t","api":"orders"}`,
			answer: `{"accepted":false,"rule":"scope","reason":"insufficient_scope"}`, shows: []string{"refused: insufficient_scope"}, code: 1,
		},
		{
			name: "audit export of what fits", args: "audit export --kind client --until 1800000000", method: "GET",
			target: "/admin/v1/audit/export?kind=client&until=1800000000", answer: `{"seq":7}`, shows: []string{`{"seq":7}`},
		},
		{
			name: "audit list", args: "audit list --kind client --since 2026-01-01T00:00:00Z --limit 5", method: "GET",
			target: "/admin/v1/audit?kind=client&limit=5&since=2026-01-01T00%3A00%3A00Z", answer: `{"items":[{"seq":7,"time":1700000000.5,"actor":"token ops","action":"update","kind":"client","target":"web"}]}`, shows: []string{"token ops", "web", "2023-11-14"},
		},
		{
			name: "client of a tenant", args: "client get orders --tenant acme", method: "GET",
			target: "/t/acme/admin/v1/clients/orders", answer: clientResponse, shows: []string{"orders"},
		},
		{
			name: "the default tenant lives at the root", args: "client get orders --tenant default", method: "GET",
			target: "/admin/v1/clients/orders", answer: clientResponse, shows: []string{"orders"},
		},
		{
			name: "rotate a leaked secret", args: "client rotate-secret orders --keep 0", method: "POST",
			target: "/admin/v1/clients/orders/secret", sends: `{"keep":"0"}`, answer: `{"client_id":"orders","client_secret":"n3w"}`, shows: []string{"n3w"},
		},
		{
			name: "rotate to a chosen secret", args: "client rotate-secret orders --secret-file - --keep 1h --secret-expires 2030-01-31T12:00:00Z -y",
			stdin: "from-the-store\n", method: "POST", target: "/admin/v1/clients/orders/secret",
			sends:  `{"client_secret":"from-the-store","client_secret_expires_at":1896091200,"keep":"1h"}`,
			answer: `{"client_id":"orders","previous_secret_expires_at":1795566317}`, shows: []string{"2026-11-25T00:25:17Z"},
		},
		{
			name: "end the previous secret", args: "client update orders --keep 0 --secret-expires never", method: "PATCH",
			target: "/admin/v1/clients/orders", sends: `{"client_secret_expires_at":0,"previous_secret_keep":"0"}`,
			answer: `{"client_id":"orders"}`, shows: []string{"orders"},
		},
		{
			name: "limit a client to roles", args: "client update orders --only-role staff", method: "PATCH",
			target: "/admin/v1/clients/orders", sends: `{"only_roles":["staff"]}`, answer: `{"client_id":"orders"}`, shows: []string{"orders"},
		},
		{
			name: "keep a scope for its clients", args: "scope create pay --assigned-only", method: "POST",
			target: "/admin/v1/scopes", sends: `{"assigned_only":true,"name":"pay"}`, answer: `{"name":"pay"}`, shows: []string{"pay"},
		},
		{
			name: "approve a client", args: "client approve orders", method: "PATCH", target: "/admin/v1/clients/orders",
			sends: `{"approved":true}`, answer: `{"client_id":"orders"}`, shows: []string{"orders"},
		},
		{
			name: "approve a client no longer", args: "client approve orders --undo", method: "PATCH",
			target: "/admin/v1/clients/orders", sends: `{"approved":false}`, answer: `{"client_id":"orders"}`, shows: []string{"orders"},
		},
		{
			name: "rotate secret", args: "client rotate-secret orders -y", method: "POST",
			target: "/admin/v1/clients/orders/secret", answer: `{"client_id":"orders","client_secret":"n3w"}`, shows: []string{"n3w"},
		},
		{
			name: "introspect with the admin token", args: "token introspect abc.def", method: "POST", target: "/oauth2/introspect",
			sends: "token=abc.def", answer: `{"active":true,"sub":"orders"}`, shows: []string{"active  true", "sub     orders"},
		},
		{
			name: "an inactive token fails", args: "token introspect -", stdin: "abc\n", method: "POST",
			target: "/oauth2/introspect", sends: "token=abc", answer: `{"active":false}`, shows: []string{"active  false"}, code: 1,
		},
		{
			name: "revoke a client's tokens", args: "token revoke --client-id orders", method: "POST", target: "/admin/v1/revocations",
			sends: `{"client_id":"orders"}`, answer: `{"seq":7,"head":7}`, shows: []string{"revoked"},
		},
		{name: "revoke everything of a user", args: "token revoke --subject alice", method: "POST",
			target: "/admin/v1/revocations", sends: `{"subject":"alice"}`,
			answer: `{"seq":7,"head":7,"found":{"users":1,"clients":1,"subjects":2,"sessions":2,"grants":3,"complete":true}}`, shows: []string{"revoked", "found: 1 user, 1 client, 2 sessions, 3 refresh tokens"}},
		{name: "revoke a subject by force", args: "token revoke --subject ext-1 --force --wait gateways",
			method: "POST", target: "/admin/v1/revocations?force=true&timeout=5s&wait=gateways", sends: `{"subject":"ext-1"}`,
			answer: `{"seq":7,"head":7,"found":{"users":0,"clients":0,"subjects":0,"sessions":0,"grants":0,"complete":false},"receipt":[],"complete":true}`, shows: []string{"found: no user or client"}},
		{
			name: "revoke everything of a tenant", args: "token revoke --all --tenant acme", method: "POST",
			target: "/t/acme/admin/v1/revocations", sends: `{"all":true}`, answer: `{"seq":7,"head":7}`, shows: []string{"revoked\n"},
		},
		{
			name: "revoke at another server", args: "token revoke --subject bob --key-manager corp", method: "POST",
			target: "/admin/v1/revocations", sends: `{"subject":"bob","key_manager":"corp"}`,
			answer: `{"seq":7,"head":7,"ended":[{"key_manager":"corp","kind":"subject","target":"bob","claims":["sub","email"],
				"user":{"status":"confirmed","subjects":["b0b"],"sessions_ended":true}}]}`,
			shows: []string{"subject bob (compared with sub, email)", "subject b0b, which is her ID", "corp: her sessions and refresh tokens"},
		},
		{
			name: "revoke another server's client", args: "token revoke --client-id web --key-manager corp", method: "POST",
			target: "/admin/v1/revocations", sends: `{"client_id":"web","key_manager":"corp"}`,
			answer: `{"seq":7,"head":7}`, shows: []string{"does not know whether corp issued any"},
		},
		{
			name: "revoke by time", args: "token revoke --subject alice --issued-before 2026-11-24T12:00:00Z",
			method: "POST", target: "/admin/v1/revocations", sends: `{"subject":"alice","issued_before":1795521600}`,
			answer: `{"seq":7,"head":8}`, shows: []string{"revoked\n"},
		},
		{
			name: "revoke one token from standard input", args: "token revoke -", stdin: " t0k \n", method: "POST",
			target: "/admin/v1/revocations", sends: `{"token":"t0k"}`, answer: `{"seq":7,"head":8}`, shows: []string{"revoked\n"},
		},
		{name: "what was not ended", args: "token revoke --application a", method: "POST", target: "/admin/v1/revocations",
			sends: `{"application":"a"}`, code: 1, shows: []string{"ended at corp: all tokens", "NOT ended at old: client c: gone"},
			answer: `{"seq":5,"head":5,"ended":[{"key_manager":"corp","kind":"all"}],` +
				`"not_ended":[{"key_manager":"old","kind":"client","target":"c","detail":"gone"}]}`},
		{name: "revoke and wait", args: "token revoke --key-id k1 --wait gateways --timeout 2", method: "POST",
			target: "/admin/v1/revocations?timeout=2s&wait=gateways", sends: `{"key_id":"k1"}`,
			answer: `{"seq":7,"head":7,"receipt":[{"gateway":"edge1","instance":"i1","head":7,"ms":12,"ok":true}],"complete":true}`, shows: []string{"revoked\n", "edge1    i1        true       12ms"}},
		{name: "a gateway that has not confirmed", args: "token revoke --root r --wait gateways", method: "POST",
			target: "/admin/v1/revocations?timeout=5s&wait=gateways", sends: `{"root":"r"}`,
			answer: `{"seq":7,"head":7,"receipt":[{"gateway":"edge1","head":5,"ms":5000,"ok":false}],"complete":false}`, shows: []string{"edge1", "revoked, but not every gateway has confirmed"}, code: 1},
		{name: "gateway register with a certificate", args: "gateway register edge1 --certificate-name edge1.example --show-gossip-key",
			method: "POST", target: "/admin/v1/gateways", sends: `{"name":"edge1","certificate_name":"edge1.example"}`,
			answer: `{"id":"edge1-0a1b","name":"edge1","certificate_name":"edge1.example","gossip_key":"Zw=="}`, shows: []string{"certificate_name  edge1.example"}},
		{name: "gateway register for revocations", args: "gateway register orders --revocations-only", method: "POST",
			target: "/admin/v1/gateways", sends: `{"name":"orders","revocations_only":true}`,
			status: 201, answer: `{"id":"orders","credential":"krg_x"}`, shows: []string{"credential  krg_x"}},
		{name: "token receipt", args: "token receipt", method: "GET", target: "/admin/v1/receipt?timeout=5s",
			answer: `{"seq":7,"head":7,"complete":false,"receipt":[{"gateway":"kafka","instance":"b1","reason":"lingering","linger_ms":20000,"lingers_until":1800000000},` +
				`{"gateway":"kafka","instance":"b2","reason":"lingering","linger_ms":-1}]}`,
			shows: []string{"for up to 20s, until 2027-01-15T08:00:00Z", "without a time limit", "write-off kafka b2"}, code: 1},
		{name: "gateway register", args: "gateway register edge1 --tenants default,acme --show-gossip-key", method: "POST",
			target: "/admin/v1/gateways", sends: `{"name":"edge1","tenants":["default","acme"]}`,
			status: 201, answer: `{"id":"edge1","credential":"krg_x","gossip_key":"Z2s="}`, shows: []string{"credential  krg_x", "gossip_key  Z2s="}},
		{
			name: "gateway list", args: "gateway list", method: "GET", target: "/admin/v1/gateways",
			answer: `[{"id":"edge1","addr":"10.0.0.9:1","head":7,"head_age_ms":15,"epoch":1,"last_seen_ms":200}]`, shows: []string{"edge1", "15ms", "200ms"},
		},
		{
			name: "gateway delete", args: "gateway delete edge1", method: "DELETE", target: "/admin/v1/gateways/edge1",
			status: 204, shows: []string{"deleted edge1"},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if tt.status == 0 {
				tt.status = 200
			}
			n := newFakeNode(t, map[string][]fakeResponse{tt.method + " " + tt.target: {{status: tt.status, body: tt.answer}}})
			args := strings.Fields(tt.args)
			for i := range args {
				args[i] = strings.ReplaceAll(args[i], "|", " ")
			}
			got := n.runCLI(t, cliCall{args: args, stdin: tt.stdin})
			assert.Equal(t, tt.code, got.code)
			for _, text := range tt.shows {
				assert.Contains(t, got.out+got.err, text, "%s %s", got.out, got.err)
			}
			assert.False(t, strings.ContainsRune(got.out, '\x1b'), "an escape sequence of the server reached the terminal")
			checkRequest(t, n, tt.method, tt.target, tt.sends)

			// With --output json, only the server's response is printed.
			got = n.runCLI(t, cliCall{args: append(args, "--output", "json"), stdin: tt.stdin})
			assert.Equal(t, tt.code, got.code, "--output json: %q %q", got.out, got.err)
			assert.True(t, json.Valid([]byte(got.out)), "--output json: %q", got.out)
			if want := tt.answer; strings.HasPrefix(want, "[") {
				want = `{"items":` + want + `}`
				if !sameJSON(got.out, want) {
					t.Errorf("--output json gives %s, want %s", got.out, want)
				}
			} else if want != "" && want != "{}" && !sameJSON(got.out, want) {
				t.Errorf("--output json gives %s, want %s", got.out, want)
			}
		})
	}
}

// checkRequest checks that the node received only the expected request.
func checkRequest(t *testing.T, n *fakeNode, method, target, sends string) {
	t.Helper()
	all := n.requestsAfterLookups()
	if len(all) == 2 && strings.Contains(all[1].Target, "/v1/bin?") { // a deletion asks whether it can be undone
		all = all[:1]
	}
	require.Len(t, all, 1)
	r := all[0]
	assert.Equal(t, method, r.Method)
	assert.Equal(t, target, r.Target)
	if !sameJSON(r.Body, sends) && r.Body != sends {
		t.Errorf("sent %s, want %s", r.Body, sends)
	}
	assert.Equal(t, "Bearer "+adminSecret, r.Header.Get("Authorization"))
	if method == "POST" && !strings.HasPrefix(target, "/oauth2/") && len(r.Header.Get("Idempotency-Key")) < 16 {
		t.Errorf("Idempotency-Key %q is shorter than 16 characters", r.Header.Get("Idempotency-Key"))
	}
	if sends != "" && method != "PATCH" {
		wantType := "application/json"
		if strings.HasPrefix(target, "/oauth2/") {
			wantType = "application/x-www-form-urlencoded"
		}
		assert.Equal(t, wantType, r.Header.Get("Content-Type"))
	}
}

func TestListFetchesAllPages(t *testing.T) {
	t.Parallel()
	n := newFakeNode(t, map[string][]fakeResponse{
		"GET /admin/v1/clients":                 {{200, `{"items":[{"client_id":"a"}],"next_cursor":"c 1"}`, nil}},
		"GET /admin/v1/clients?cursor=c+1":      {{200, `{"items":[{"client_id":"b"}],"next_cursor":""}`, nil}},
		"GET /admin/v1/clients?limit=1":         {{200, `{"items":[{"client_id":"a"}],"next_cursor":"c 1"}`, nil}},
		"GET /t/loop/admin/v1/clients":          {{200, `{"items":[],"next_cursor":"x"}`, nil}},
		"GET /t/loop/admin/v1/clients?cursor=x": {{200, `{"items":[],"next_cursor":"x"}`, nil}},
		"GET /t/none/admin/v1/clients":          {{200, `{"items":[]}`, nil}},
	})

	for _, tt := range []struct {
		name, args, want string
		code             int
	}{
		{"all pages are shown", "client list", "a   -     -     -       -      -\nb ", 0},
		{"JSON holds all pages", "client list -o json", `"client_id": "b"`, 0},
		{"a limit ends it", "client list --limit 1", "a   -", 0},
		{"a cursor that repeats is an error", "client list --tenant loop", "the same page twice", 1},
		{"an empty list says so", "client list --tenant none", "no clients; create one with 'keyraft client create'", 0},
		{"an empty list is an array", "client list --tenant none -o json", `"items": []`, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := n.runCLI(t, cliCall{args: strings.Fields(tt.args)})
			assert.Equal(t, tt.code, got.code, "%s %s", got.out, got.err)
			assert.Contains(t, got.out+got.err, tt.want)
		})
	}
}

// TestDestructiveCommandsAsk checks that these commands show the consequence at a terminal and require
// confirmation or --yes. Without a terminal, they never prompt.
func TestDestructiveCommandsAsk(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ args, target, shows string }{
		{"client delete c1", "DELETE /admin/v1/clients/c1", "revokes all its tokens"},
		{"application delete a1", "DELETE /devportal/v1/applications/a1", "invalidates its clients and their tokens, here and at every key manager"},
		{"application key delete a1 k1", "DELETE /devportal/v1/applications/a1/keys/k1", "invalidates its client and its tokens"},
		{"application pending-changes drop a1 k1", "DELETE /admin/v1/pending-changes/a1/k1", "Anything left at the key manager stays there"},
		{"application reconcile kc --repair", "POST /admin/v1/key-managers/kc/reconcile", "deletes the orphaned clients"},
		{"user delete u1", "DELETE /admin/v1/users/u1", "revokes all their sessions and tokens"},
		{"user sessions end u1 s1", "DELETE /admin/v1/users/u1/sessions/s1", "tokens that depend on it"},
		{"user consents forget u1 web", "DELETE /admin/v1/users/u1/consents/web", "the client's tokens for the user"},
		{"user factors remove u1 k1", "DELETE /admin/v1/users/u1/credentials/k1", "also deletes the recovery codes"},
		{"tenant delete acme --no-wait", "DELETE /admin/v1/tenants/acme", "all its data"},
		{"tenant token delete acme t1", "DELETE /admin/v1/tenants/acme/admin-tokens/t1", "refuse this token from now on"},
		{"gateway delete g1", "DELETE /admin/v1/gateways/g1", "revokes its credential"},
		{"operator remove n3", "DELETE /admin/v1/cluster/members/n3", "Removing n3 leaves 2 of 3 voters"},
		{"operator key rotate --emergency", "POST /admin/v1/keys/rotate", "will refuse every token that any key of the tenant signed"},
	} {
		for _, how := range []struct {
			name, more, says string
			terminal, asked  bool
			done             bool
		}{
			{"no at a terminal", "", "n\n", true, true, false},
			{"yes at a terminal", "", "y\n", true, true, true},
			{"--yes at a terminal", " --yes", "", true, false, true},
			{"no terminal", "", "n\n", false, false, true},
		} {
			t.Run(tt.args+": "+how.name, func(t *testing.T) {
				t.Parallel()
				n := newFakeNode(t, map[string][]fakeResponse{
					"GET /admin/v1/cluster/members": {{200, membersResponse, nil}},
					tt.target:                       {{200, "{}", nil}},
				})

				got := n.runCLI(t, cliCall{args: strings.Fields(tt.args + how.more), stdin: how.says, terminal: how.terminal})
				done := false
				for _, r := range n.requests() {
					done = done || r.Method+" "+r.Target == tt.target
				}

				assert.Equal(t, how.done, done, "exit code %d, done %v:\n%s", got.code, done, got.err)
				assert.Equal(t, how.done, got.code == 0, "exit code %d, done %v", got.code, done)
				assert.Equal(t, how.asked, strings.Contains(got.err, tt.shows), "exit code %d, done %v:\n%s", got.code, done, got.err)
			})
		}
	}
}

// TestRemoveAsks checks that the consequence is shown, and a typing error is
// refused before the question.
func TestRemoveAsks(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, id, says string
		terminal       bool
		code           int
		removed        bool
		shows          string
	}{
		{name: "yes removes", id: "n3", says: "yes\n", terminal: true, removed: true, shows: "Removing n3 leaves 2 of 3 voters: writes need 2 of them, so 0 more may fail."},
		{name: "the leader is named as such", id: "n1", says: "y\n", terminal: true, removed: true, shows: "It is the leader, so leadership moves first."},
		{name: "a node that does not vote changes no quorum", id: "i1", says: "y\n", terminal: true, removed: true, shows: "Removing i1, which does not vote, changes no quorum."},
		{name: "an empty line removes nothing", id: "n3", says: "\n", terminal: true, code: 1, shows: "not confirmed; nothing was changed"},
		{name: "the end of the input removes nothing", id: "n3", terminal: true, code: 1, shows: "not confirmed"},
		{name: "a typing error is refused with the ids", id: "n33", says: "y\n", terminal: true, code: 1, shows: "there is no node n33; the members are i1, n1, n2, n3"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := newFakeNode(t, map[string][]fakeResponse{
				"GET /admin/v1/cluster/members":             {{200, membersResponse, nil}},
				"DELETE /admin/v1/cluster/members/" + tt.id: {{204, "", nil}},
			})

			got := n.runCLI(t, cliCall{args: []string{"operator", "remove", tt.id}, stdin: tt.says, terminal: tt.terminal})
			removed := false
			for _, r := range n.requests() {
				removed = removed || r.Method == "DELETE"
			}

			assert.Equal(t, tt.code, got.code, got.err)
			assert.Equal(t, tt.removed, removed)
			assert.Contains(t, got.err, tt.shows)
		})
	}
}

// TestTenantDeleteWaits checks that the command ends when the tenant is gone.
func TestTenantDeleteWaits(t *testing.T) {
	t.Parallel()
	deleting := fakeResponse{200, `{"id":"acme","deletion":{"removed":7,"remaining":{"users":3,"clients":1}}}`, nil}
	notFound := fakeResponse{404, `{"status":404,"code":"not_found","detail":"there is no such tenant"}`, map[string]string{"Content-Type": "application/problem+json"}}
	n := newFakeNode(t, map[string][]fakeResponse{
		"DELETE /admin/v1/tenants/acme": {{202, `{"id":"acme"}`, nil}}, "GET /admin/v1/tenants/acme": {deleting, notFound},
	})
	got := n.runCLI(t, cliCall{args: []string{"tenant", "delete", "acme"}})
	assert.Zero(t, got.code, "%+v", got)
	assert.Equal(t, "deleted acme\n", got.out)
	assert.Len(t, n.requests(), 3)
}
