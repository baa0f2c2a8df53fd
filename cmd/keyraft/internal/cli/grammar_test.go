package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func pathOf(cmd *cobra.Command) string { return strings.TrimPrefix(cmd.CommandPath(), "keyraft ") }

// line runs a command line, in which | stands for a space within an argument.
func (e *applyEnv) line(code int, text string) applyResult {
	e.t.Helper()
	args := strings.Fields(text)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "|", " ")
	}
	return e.run(code, args...)
}

// object runs a command line and returns its result, without the fields that every update changes.
func (e *applyEnv) object(text string) (fields map[string]any) {
	e.t.Helper()
	require.NoError(e.t, json.Unmarshal([]byte(e.line(0, text+" --output json --yes").out), &fields), text)
	maps.DeleteFunc(fields, func(name string, _ any) bool { return name == "generation" || strings.HasSuffix(name, "ed_at") })
	return fields
}

func TestEveryCommandTakesYesAndOutput(t *testing.T) {
	t.Parallel()
	walkCommands(newRootCommand(console{}, deps{}), func(cmd *cobra.Command) {
		assert.NoError(t, cmd.ParseFlags([]string{"--yes", "-y", "--output", "table", "-o", "json"}), pathOf(cmd))
	})
}

func TestNoFlagForgetsARepeatedValue(t *testing.T) {
	t.Parallel()
	walkCommands(newRootCommand(console{}, deps{}), func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			_, isSetting := f.Value.(*settingFlag)
			if isSetting || f.Value.Type() == "bool" || slices.Contains(overridableFlags, f.Name) {
				return
			}
			if _, isSingle := f.Value.(*singleValue); isSingle {
				assert.NotContains(t, []string{"scope", "scopes", "role", "group"}, f.Name, "%s needs a list", pathOf(cmd))
				return
			}
			require.NoError(t, cmp.Or(f.Value.Set("one"), f.Value.Set("two")))
			assert.Contains(t, f.Value.String(), "one,two", "%s --%s", pathOf(cmd), f.Name)
		})
	})
	got := cliCall{args: strings.Fields("token issue --client-secret hunter1 --client-secret hunter2")}.run(t)
	assert.Equal(t, 2, got.code)
	assert.Contains(t, got.err, "--client-secret takes one value")
	assert.NotContains(t, got.err, "hunter")
}

func TestAFieldCannotBeGivenByBothFlagAndPair(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"client create --scope a --set scope=b",
		"client update web --replace-only-role staff --set only_roles=[]",
		"client update web --enabled=false --set enabled=true",
		"user update bob --role staff --set roles=[]",
		"tenant create acme --host login.example hosts=[]",
	} {
		got := cliCall{args: strings.Fields(line)}.run(t)
		assert.Equal(t, 2, got.code, line)
		assert.Contains(t, got.err, "set the same field", line)
	}
}

func TestEveryIDHasAKindOrNoName(t *testing.T) {
	t.Parallel()
	// These are new, belong to another server, or identify something without a name.
	nameless := regexp.MustCompile(`^(operator (remove|promote)|client registration-token|tenant create|refusals \[|export --owner|` +
		`(identity-provider|key-manager) .* --client-id)|--(key|private-key|audience-client|signals-client|user-client)-id$`)
	refersToRecord := regexp.MustCompile(`(^|-)(client|user|owner|application|agent|gateway|tenants|api-key)$|-id$`)
	walkCommands(newRootCommand(console{}, deps{}), func(cmd *cobra.Command) {
		if cmd.Flag("token-file") == nil {
			return
		}
		for _, placeholder := range strings.Fields(cmd.Use)[1:] {
			if !nameless.MatchString(pathOf(cmd) + " " + placeholder) {
				assert.NotRegexp(t, `\bID\b`, placeholder, "%s: name the argument after its namedKind", pathOf(cmd))
			}
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			at := pathOf(cmd) + " --" + f.Name
			if f.Value.Type() != "bool" && refersToRecord.MatchString(f.Name) && !nameless.MatchString(at) {
				assert.NotEmpty(t, kindOfFlag(cmd, baseFlagName(f)), "%s is missing in kindsOfFlags", at)
			}
		})
	})
}

func TestEveryUpdateKeepsWhatItDoesNotName(t *testing.T) {
	testsuite.Join(t, "sweeps")
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.line(0, "user create alice --no-password")
	dir, _ := writeEveryKind(t)
	e.run(0, "apply", "-f", dir)

	for _, create := range []string{
		"scope create #", "role create #", "group create #", "plan create #",
		"tenant create #", "client create --id #", "kerberos-realm create #",
		"application create #", "application key create # --grant client_credentials", "api create # --audience urn:api:#",
		"key-manager create # --type oidc --issuer https://#.example --set registration=false " +
			`--set endpoints={"jwks":"https://#.example/k"}`,
		"user-store create # --type ldap --url ldaps://#.example:1 --user-base dc=a",
	} {
		for _, name := range []string{"own", "one", "two"} {
			e.line(0, strings.ReplaceAll(create, "#", name))
		}
	}

	e.line(0, "api create tools --kind mcp --audience https://mcp.example/mcp")
	e.line(0, "api create marked --operation GET|/one= --operation GET|/two=")
	e.line(0, "api create open --audience urn:api:open --subscription open")
	e.line(0, "api create waiting --succeeds marked --set enabled=false")
	e.line(0, "subscription create marked --client-id one")
	e.line(0, "subscription create marked --client-id two")
	e.line(0, "cross-app-rule update chat --all-users=false --role own")
	e.line(0, "identity-provider update public --roles-claim roles")
	e.line(0, "trusted-issuer update east --roles-claim roles")

	const keytabHeader = 2 // bytes
	keytab := filepath.Join(dir, "two.keytab")
	writeTestFile(t, keytab, string(testpeer.NewService(t, "HTTP/one").Keytab)+
		string(testpeer.NewService(t, "HTTP/two").Keytab[keytabHeader:]))
	e.line(0, "kerberos-realm update "+testpeer.Realm+" --replace-service HTTP/one --keytab-file "+keytab)

	// The keys are a command with a flag, or either of them. # becomes "one" and "two".
	targets := map[string]string{
		"user": "alice", "agent": "Helper", "application key": "own production", "trusted-issuer": "east", "cross-app-rule": "chat",
		"identity-provider": "public", "service-provider": "urn:wiki", "api tool": "tools", "api mcp-rule": "tools", "api scope": "tools",
		"kerberos-realm": testpeer.Realm + " --keytab-file " + keytab, "api users-only": "marked", "webhook": "crm", "api open-to": "open",
		"api leave-out": "waiting",
	}
	samples := map[string]string{
		"grant": "password refresh_token", "grant-type": "password refresh_token", "id-token-claim": "email name", "host": "#.test",
		"redirect-uri": "https://#.example/cb", "resource": "urn:#", "api operation": "GET|/#=#", "public": "PUT|/#", "closed": "POST|/#",
		"tool": "#=#", "mcp-rule": "prompts/get|#=#", "url": "ldaps://#.example", "service": "HTTP/#",
		"token-claim": "t#=roles", "fixed-claim": "f#=1", "claim": "#=#", "scope claim": "#", "attribute": "#=1", "bound-claim": "#=1",
		"client-rule": "#:sub=#", "connection": "client_id=a initial_access_token=b", "kerberos-realm role": "S-1-5-32-1=one S-1-5-32-2=two",
		"application key set": "pkceMandatory=true pkceSupportPlain=true", "trusted-issuer role": "#=#", "identity-provider role": "#=#",
		"user-store role": "#=#", "users-only": "GET|/#", "event": "#.*", "allowed-origin": "https://#.example",
		"leave-out": "client/resident/#",
	}

	walkCommands(newRootCommand(console{}, deps{}), func(cmd *cobra.Command) {
		if cmd.Name() != "update" {
			return
		}

		noun := pathOf(cmd.Parent())
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			_, isList := f.Value.(pflag.SliceValue)
			setsAnyField := f.Name == "set" && noun != "application key"
			if !isList || setsAnyField || baseFlagName(f) != f.Name {
				return
			}
			key := noun + " " + f.Name
			if key == "subscription scope" { // it names all that the subscription gives
				return
			}

			t.Run(key, func(t *testing.T) {
				values := strings.Fields(cmp.Or(samples[key], samples[f.Name], "#"))
				first, second := strings.ReplaceAll(values[0], "#", "one"), strings.ReplaceAll(values[len(values)-1], "#", "two")
				checkListFlag(e.newEnv(t), noun+" update "+cmp.Or(targets[key], targets[noun], "own"), f.Name, first, second)
			})
		})
	})
}

// checkListFlag adds two entries and removes the second. Anything that was dropped on the way is missing at the end.
func checkListFlag(e *applyEnv, command, flag, first, second string) {
	update := func(flags string) map[string]any {
		record := e.object(command + " " + flags)
		delete(record, "known_secrets") // it tells of a group that has left

		// These warnings tell of the write, and not of the record.
		warnings, _ := record["warnings"].([]any)
		record["warnings"] = slices.DeleteFunc(append([]any{}, warnings...), func(warning any) bool {
			text := warning.(string)
			return strings.HasPrefix(text, "plans: subscribers who had ") || strings.HasPrefix(text, "assertion_clients: a login by assertion ")
		})
		return record
	}
	withFirst := update("--" + flag + " " + first)
	withBoth := update("--" + flag + " " + second)
	assert.NotEqual(e.t, withFirst, withBoth)
	assert.Equal(e.t, withBoth, update("--"+flag+" "+second+" --"+flag+" "+first), "entries that are added again")
	name, _, _ := strings.Cut(strings.TrimSuffix(second, ":sub=two"), "=")
	assert.Equal(e.t, withFirst, update("--remove-"+flag+" "+name))
}

func TestListsChangeOnlyAsNamed(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.line(0, "role create staff")
	e.line(0, "client create --id web --scope a --scope b|c,d --only-role staff")
	e.interfere("PATCH /admin/v1/clients/web", func() bool {
		e.Send("PATCH", "/admin/v1/clients/web", `{"scope":"a b c d meanwhile"}`)
		return false
	})
	assert.Equal(t, "b c d meanwhile z", e.object("client update web --scope z --remove-scope a")["scope"])
	assert.Equal(t, "x y", e.object("client update web --replace-scope x --replace-scope y")["scope"])
	e.line(1, "client update web --remove-scope mistyped").wroteNothing()
	e.line(2, "client update web --scope x --remove-scope x").wroteNothing()
	e.line(1, "client update web --remove-only-role staff").says("all users are allowed").wroteNothing()
	assert.Nil(t, e.object("client update web --replace-only-role=")["only_roles"])

	e.line(0, "api create shop --kind mcp --audience https://mcp.example/mcp --tool a=x --tool b=x --mcp-rule prompts/get=x")
	e.line(2, "api update shop --tool=").wroteNothing()
	const prompts = "map[mcp_method:prompts/get scopes:[x]]"
	rules := func(flags string) string { return fmt.Sprint(e.object("api update shop " + flags)["operations"]) }
	assert.Equal(t, "[map[scopes:[x] tool:a] map[scopes:[y] tool:b] "+prompts+"]", rules("--tool b=y"))
	assert.Equal(t, "["+prompts+" map[scopes:[x] tool:c]]", rules("--replace-tool c=x"))

	e.line(0, "trusted-issuer create https://ci.example --jwks-uri https://ci.example/k --client-rule web:repository=shop")
	e.line(0, "trusted-issuer update https://ci.example --client-rule web:ref=main --yes").says("repository", "main")

	e.line(0, "key-manager permit resident --deny guest --create-missing")
	e.line(0, "key-manager permit resident --deny intern --create-missing")
	e.line(0, "key-manager get resident").says("guest", "intern")
}

func TestNoRestrictionIsLiftedByAccident(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.line(0, "role create staff")
	e.line(0, "client create --id web --only-role staff")
	e.line(2, "client update web --only-role=").says("all users are allowed", "--replace-only-role").wroteNothing()

	e.line(0, "scope create pay")
	e.line(0, "api create shop --context /shop --operation GET|/a=pay --closed GET|/b")
	e.line(1, "api update shop --remove-public GET|/b").says("has no entry").wroteNothing()
	e.line(0, "api update shop --remove-closed GET|/b")
	e.line(1, "api update shop --remove-operation GET|/a").says("every path").wroteNothing()
	assert.Nil(t, e.object("api update shop --replace-operation=")["operations"])
}

func TestNamesStandForIDs(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	secret := filepath.Join(t.TempDir(), "secret")

	bob := e.object("user create bob --no-password")["id"]
	client := e.object("client create --name Orders --secret-out " + secret)["client_id"].(string)
	shop := e.object("application create Shop --owner bob")
	assert.Equal(t, bob, shop["owner"])

	e.line(0, "api create orders --audience urn:orders --owner bob").says(" bob\n")
	e.line(0, "subscription create orders --application Shop").says(shop["id"].(string))
	e.line(0, "subscription create orders --client-id Orders").says(client)
	e.line(0, "trusted-issuer create https://ci.example --jwks-uri https://ci.example/k --client-rule Orders:sub=a").says(client)
	e.line(1, "api-key create Shpo --api orders").says(`no application with the name or ID "Shpo"`)
	e.line(0, "audit list --kind client --target Orders").says(client)

	for _, text := range []string{
		"user get bob", "user get @bob", "user unlock bob", "user sessions list bob", "client get Orders", "refusals --client Orders",
		"token issue --client-id Orders --client-secret-file " + secret, "token revoke --client-id Orders",
		"bench jwt --duration 1s --warmup 0 --connections 1 --give-up 1m --client-id Orders --client-secret-file " + secret,
		"application key create Shop --grant client_credentials", "application key get Shop resident/production",
		"api-key create Shop --api orders --name nightly", "api-key regenerate Shop nightly", "api-key revoke Shop nightly",
		"api-key create Shop --api orders --name daily", "token revoke --api-key daily", "token revoke --application Shop",
		"agent create --name Planner --owner bob --purpose Plans --expires 1h", "agent stop Planner", "agent delete Planner",
		"tenant create acme --display-name Acme|Ltd", "role list --tenant Acme|Ltd", "tenant token create Acme|Ltd --name CI",
		"tenant token delete acme CI", "gateway register edge", "gateway delete edge", "application delete Shop", "user delete bob",
		"audit verify",
	} {
		e.object(text)
	}
}

func TestAnIDMayBeginWithADash(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	for _, id := range []string{"-yj0dP9j6J3iRWH3X4wYQA", "--j0dP9j6J3iRWH3X4wYQA"} {
		e.line(1, "user get "+id).says("no such user")
		for _, flags := range []string{"-o json", "-yo json", "-ojson", "-y"} {
			e.line(1, "user disable "+id+" "+flags).says("no such user")
		}
		e.line(0, "client create --name "+id)
		assert.Equal(t, id+"2", e.object("client update --name " + id + "2 " + id + " --enabled")["client_name"])
		e.line(2, "client delete "+id+"2 --a-long-mistyped-flag").says("unknown flag").wroteNothing()
	}
}

func TestANameNeverCapturesAnotherRecord(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.line(0, "client create --id c1")
	e.line(0, "client create --id other --name c1")
	e.line(0, "client delete c1")
	e.line(1, "client delete c1").says("the ID of a deleted client")
	assert.False(t, e.line(0, "token revoke --client-id c1").sent("other"))
	e.line(0, "client get @c1").says("other")

	for noun, flags := range map[string]string{"user": " --no-password", "application": ""} {
		id := e.object(noun + " create first" + flags)["id"].(string)
		e.line(0, noun+" create"+flags+" -- "+id)
		e.line(0, noun+" delete -- "+id)
		e.line(1, noun+" delete -- "+id)
		e.line(0, noun+" get @"+id)
	}

	e.line(0, "client registration-policy set open=true")
	const registration = `{"client_name":"Billing","redirect_uris":["https://a.example/cb"]}`
	stranger := e.As("").Expect(201, "POST", "/oauth2/register", registration).Field("client_id")
	e.line(1, "client approve Billing").says(stranger, "registered itself").wroteNothing()
	e.line(0, "client create --id ours --name Billing")
	e.line(1, "client delete Billing").says("ambiguous", "ours", stranger).wroteNothing()
}

func TestBenchKeepsTheAdminTokenFromOtherServers(t *testing.T) {
	t.Parallel()
	n := newFakeNode(t, nil)
	n.runCLI(t, cliCall{args: strings.Fields("bench jwt --client-id a --client-secret b")})
	require.NotEmpty(t, n.requests())
	assert.NotContains(t, fmt.Sprint(n.requests()), adminSecret)
}
