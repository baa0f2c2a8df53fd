package cli

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func readManual(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile("../../../../docs/" + page)
	require.NoError(t, err)
	return string(text)
}

func TestHelpGroupsEveryCommandAsTheManualDoes(t *testing.T) {
	t.Parallel()
	walkCommands(newRootCommand(console{}, deps{}), func(parent *cobra.Command) {
		for _, group := range helpGroups[parent.CommandPath()] {
			assert.True(t, parent.AllChildCommandsHaveGroup(), "a command of %s is missing in helpGroups", parent.CommandPath())
			for _, name := range group.commands {
				assert.NotNil(t, findChild(parent, name), name)
			}
		}
	})
	help, page := cliCall{args: []string{"--help"}}.run(t).out, readManual(t, "reference/cli.md")
	for _, group := range helpGroups["keyraft"] {
		assert.Contains(t, help, "\n"+group.title+":\n")
		assert.Contains(t, page, "| "+group.title+" | `"+strings.Join(group.commands, "`, `")+"` |")
	}
}

func TestEveryKindOfRecordHasTheSameCommandsAndIsInTheGlossary(t *testing.T) {
	t.Parallel()
	glossary := strings.ReplaceAll(strings.ToLower(readManual(t, "concepts/glossary.md")), "-", " ")
	for _, noun := range newRootCommand(console{}, deps{}).Commands() {
		update := findChild(noun, "update")
		if findChild(noun, "list") != nil && noun.Name() != "audit" {
			assert.Contains(t, glossary, "\n| "+strings.ReplaceAll(noun.Name(), "-", " ")+" |")
		}
		if update == nil {
			continue
		}
		for _, verb := range []string{"create", "list", "get", "delete"} {
			require.NotNil(t, findChild(noun, verb), "%s %s", noun.Name(), verb)
		}
		assert.NotNil(t, update.Flag("set"), noun.Name())
		assert.NotNil(t, findChild(noun, "create").Flag("set"), noun.Name())
	}
}

func TestEveryKindCanBeDisabledAndEnabled(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.line(0, "user create alice --no-password")
	dir, _ := writeEveryKind(t)
	e.run(0, "apply", "-f", dir)
	for _, create := range []string{
		"tenant create own", "client create --id own", "api create own", "scim-source create own", "kerberos-realm create own",
		"user-store create own --type ldap --url ldaps://own.example:1 --user-base dc=a",
	} {
		e.line(0, create)
	}
	for noun, name := range map[string]string{
		"tenant": "own", "client": "own", "api": "own", "scim-source": "own", "user-store": "own", "user": "alice", "agent": "Helper",
		"key-manager": "resident", "trusted-issuer": "east", "cross-app-rule": "chat", "identity-provider": "public",
		"service-provider": "urn:wiki", "kerberos-realm": "own", "webhook": "crm",
	} {
		for _, verb := range []string{"disable", "enable"} {
			e.line(0, noun+" "+verb+" "+name)
			record := e.object(noun + " get " + name)
			assert.Equal(t, verb == "enable", record["enabled"] == true || record["status"] == "active", "%s %s", noun, verb)
		}
	}
	e.line(0, "key-manager disable resident").says("gateways refuse its tokens")
}

func TestAValueNeedsNoJSONAndKeepsTheCommasOfItsURLs(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	assert.Equal(t, []any{"client_credentials", "password"}, e.object("tenant set default grant_types=client_credentials,password")["grant_types"])
	assert.Equal(t, []any{"password"}, e.object("tenant update default --set grant_types=password")["grant_types"])
	api := e.object("api create orders --set description=42 --set audience=urn:a,urn:b --set backend_jwt=true")
	assert.Equal(t, []any{"42", []any{"urn:a", "urn:b"}, true}, []any{api["description"], api["audience"], api["backend_jwt"]})
	assert.Equal(t, "7", e.object("application create Shop --set description=7")["description"])

	const a, b, c = "https://a.example/cb?ids=1,2", "https://b.example/x,y", "https://c.example/cb"
	assert.Equal(t, []any{a, b, c}, e.object("client create --id web --redirect-uri " + a + " --redirect-uri " + b + "," + c)["redirect_uris"])
	assert.Equal(t, []any{b, c}, e.object("client update web --remove-redirect-uri " + a)["redirect_uris"])
	assert.Equal(t, []any{c, a}, e.object("client update web --set redirect_uris=" + c + "," + a)["redirect_uris"])
}

func TestAnErrorSpeaksInTheTermsOfItsDoor(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.line(0, "role create clerk")
	e.line(0, "scope create pay --role clerk")
	assert.NotContains(t, e.line(1, "role delete clerk").says("use --force").text, "?force")
	assert.Contains(t, e.Send("DELETE", "/admin/v1/roles/clerk", nil).Field("detail"), "use ?force=true")
	assert.Regexp(t, "remove it there first$", e.Send("DELETE", "/admin/v1/roles/clerk", nil, "X-Keyraft-Portal", "1").Field("detail"))
	e.line(1, "role create clerk").says("see 'keyraft role update'")
	e.line(1, "client create --redirect-uri nonsense").says("check --redirect-uri")
}

func TestALockoutNeedsItsFlag(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	dir := t.TempDir()
	writeTestFile(t, filepath.Join(dir, "password"), "a long phrase of hers")
	e.line(0, "user create ann --role admin --password-file "+filepath.Join(dir, "password"))
	e.line(0, "tenant set default grant_types=password")
	secret := e.object("client create --id tool --grant password --scope keyraft:admin --set skip_consent=true")["client_secret"].(string)
	token := e.AsClient("tool", secret).Expect(200, "POST", "/oauth2/token",
		"grant_type=password&scope=keyraft:admin&username=ann&password=a+long+phrase+of+hers").Field("access_token")
	e.line(1, "user disable ann --token "+token).says("use --confirm-lockout")
	e.line(0, "user disable ann --confirm-lockout --token "+token)
	assert.Equal(t, false, e.object("user get ann")["enabled"])
}

func TestACommandMovesOnToANodeThatWorks(t *testing.T) {
	t.Parallel()
	node := startWatchedNode(t)
	e := node.newEnv(t)

	serve := func(handler http.HandlerFunc) string {
		s := httptest.NewServer(handler)
		t.Cleanup(s.Close)
		return s.URL
	}

	const down = "http://127.0.0.1:1"
	hangs := serve(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	leaderless := serve(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	dies := serve(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			panic(http.ErrAbortHandler)
		}
	})
	list := func(first ...string) string { return " --addr " + strings.Join(append(first, node.proxy.URL), ",") }

	e.line(0, "client create --id web --name Shop"+list(down, hangs))
	e.line(0, "client update Shop --scope read"+list(leaderless, down))
	e.line(0, "client update Shop --scope write --dry-run"+list(down))
	e.line(0, "client list"+list(dies)).says("web")

	e.line(0, "role create clerk"+list(dies))
	e.line(1, "role create teller --addr "+dies).says("may have made the change").wroteNothing()
	e.line(1, "client list --addr "+down+",http://127.0.0.1:2").says("nothing listens")
}

func TestApplyKeepsNullInAFixedClaimAndMissesASecretFileInADryRun(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	const client = "{kind: Client, name: web, spec: {claim_rules: [{claim: limits, value: {day: null, tiers: [{top: null}]}}]}}"
	e.apply(0, client)
	assert.Contains(t, e.Send("GET", "/admin/v1/clients/web", nil).Body, `{"day":null,"tiers":[{"top":null}]}`)
	e.apply(0, client, "--dry-run")

	e.apply(2, "{kind: Client, name: job, spec: {client_secret: {file: missing.secret}}}", "--dry-run").says("missing.secret")
	e.apply(3, "{kind: Client, name: job, spec: {client_secret: {env: NOT_SET}}}", "--dry-run").says("the real run needs it")
}
