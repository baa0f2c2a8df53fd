package integrations

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

const userGuides = "../../docs/guides/users/"

func (g *guide) parseTokens(output string) (tokens tokenResponse) {
	g.t.Helper()
	require.NoError(g.t, json.Unmarshal([]byte(output[max(strings.LastIndex(output, "\n{"), 0):]), &tokens), output)
	return tokens
}

// expectUserToken returns the access token in the last line of output, which must be that of the named user.
func (g *guide) expectUserToken(output, username string) string {
	g.t.Helper()
	token := g.parseTokens(output).Access
	require.NotEmpty(g.t, token, "%s\n%s", output, g.runScript("keyraft refusals"))
	var claims struct{ Sub string }
	require.NoError(g.t, json.Unmarshal([]byte(send(g.t, "GET", g.node.URL+"/oauth2/userinfo", token).body), &claims))
	require.NotEmpty(g.t, claims.Sub)
	assert.Contains(g.t, g.runScript("keyraft user get @"+username), claims.Sub)
	return token
}

// openSAMLGrantGuide starts a node with alice and the page's client.
func openSAMLGrantGuide(t *testing.T) *guide {
	g := openPage(t, userGuides+"saml-grant.md")
	g.requireDebian("curl")
	g.startKeyraftWithUsers()
	g.setenv("ISSUER", g.node.Issuer)
	g.run("Create the client")
	return g
}

// exchangeByPage presents a SAMLResponse as the page does, and returns the output.
func (g *guide) exchangeByPage(response string) string {
	g.setenv("SAML_RESPONSE", response)
	return g.run("Get a token")
}

// checkSeveralApplications expects the client wiki to get tokens for the logins at the wiki, and not at the shop.
func (g *guide) checkSeveralApplications(signInAt func(application string) string) {
	g.run("Several applications")
	g.expectUserToken(g.exchangeByPage(signInAt("https://wiki.example/saml")), "alice")
	assert.Contains(g.t, g.exchangeByPage(signInAt("https://shop.example/saml")), "another client's application")
}

func TestGuideSAMLGrantAfterLoginAtKeyraft(t *testing.T) {
	testsuite.Join(t, "saml")
	g := openSAMLGrantGuide(t)
	applications := map[string]*testsaml.Server{}
	for _, id := range []string{"https://wiki.example/saml", "https://shop.example/saml"} {
		applications[id] = testsaml.New(t, id)
		g.runScript("keyraft service-provider create " + id + " --metadata " + g.writeFile("sp.xml", applications[id].MetadataAsSP(t, false)))
	}
	g.run("If users sign in at Keyraft")
	signInAt := func(application string) string {
		b := testbrowser.New(http.DefaultClient, g.node.Issuer, func() string { return g.node.URL })
		page := b.SubmitForm(t, b.Open(t, applications[application].LoginURL(t)), "username", "alice", "password", samlPassword)
		return page.Forms[0].Values.Get("SAMLResponse")
	}
	token := g.expectUserToken(g.exchangeByPage(signInAt("https://wiki.example/saml")), "alice")
	g.replace("https://idp.example/saml", "$ISSUER/saml/metadata")
	g.checkSeveralApplications(signInAt)
	g.runScript("keyraft user end-logins --yes @alice")
	assert.Equal(t, http.StatusUnauthorized, send(t, "GET", g.node.URL+"/oauth2/userinfo", token).status)
}

// TestGuideSAMLGrantAfterLoginElsewhere uses a second node as the provider.
func TestGuideSAMLGrantAfterLoginElsewhere(t *testing.T) {
	testsuite.Join(t, "saml")
	g, provider := openSAMLGrantGuide(t), openSAMLGrantGuide(t)
	entityID := provider.node.Issuer + "/saml/metadata"
	g.replace("https://idp.example/saml/metadata", entityID)
	g.replace("https://idp.example/saml", entityID)
	g.run("If users sign in at another provider")
	applications := map[string]*testsaml.Server{}
	for _, id := range []string{"https://wiki.example/saml", "https://shop.example/saml"} {
		applications[id] = testsaml.New(t, id)
		metadata := provider.writeFile("sp.xml", applications[id].MetadataAsSP(t, false))
		provider.runScript("keyraft service-provider create " + id + " --name-format username --metadata " + metadata)
	}
	signInAt := func(application string) string {
		b := testbrowser.New(http.DefaultClient, provider.node.Issuer, func() string { return provider.node.URL })
		page := b.SubmitForm(t, b.Open(t, applications[application].LoginURL(t)), "username", "alice", "password", samlPassword)
		return page.Forms[0].Values.Get("SAMLResponse")
	}
	g.expectUserToken(g.exchangeByPage(signInAt("https://wiki.example/saml")), "alice")
	g.checkSeveralApplications(signInAt)
}

func TestGuideKerberos(t *testing.T) {
	testsuite.Join(t, "directories")
	g := openPage(t, userGuides+"kerberos.md")
	g.requireDebian("krb5-user", "python3-gssapi", "python3-requests-kerberos", "curl")
	g.env = append(g.env, testpeer.StartKDC(t, "").Env()...)
	g.setenv("PATH", "/usr/bin:"+g.getenv("PATH")) // for Debian's Python
	origin := fmt.Sprint("http://localhost:", g.ports[9763])
	g.startKeyraft("--issuer", origin)
	g.replace("https://login.example.com", origin)
	g.replace("login.example.com", "localhost")
	g.replace("kadmin ", "kadmin.local ")
	g.replace("kinit alice", fmt.Sprintf("kinit alice <<<%q", testpeer.UserPassword))
	g.runScript("kadmin.local delprinc -force HTTP/localhost")
	g.run("Setup")

	g.check("browser sign-in", func(t *testing.T) {
		assert.Contains(t, g.run("Browser sign-in"), "EXAMPLE.COM/alice")
	})
	g.check("grant", func(*testing.T) {
		g.expectUserToken(g.run("Exchange a ticket for tokens"), "EXAMPLE.COM/alice")
	})
	g.check("WSO2's example, with the realm in lower case and the token unescaped", func(*testing.T) {
		_, request, _ := strings.Cut(g.commands("Exchange a ticket for tokens"), "TOKEN=")
		request = strings.NewReplacer("=EXAMPLE.COM", "=example.com", "--data-urlencode", "-d").Replace(request)
		g.expectUserToken(g.runScript("TOKEN="+request), "EXAMPLE.COM/alice")
	})
	g.runScript("keyraft client create --id web --redirect-uri http://127.0.0.1/cb --scope openid --set skip_consent=true")
	g.setenv("START", origin+"/oauth2/authorize?response_type=code&client_id=web&scope=openid&redirect_uri=http://127.0.0.1/cb"+
		"&code_challenge_method=S256&code_challenge="+base64.RawURLEncoding.EncodeToString(make([]byte, 32)))
	g.check("requests-kerberos as it comes", func(t *testing.T) {
		assert.Contains(t, g.runScript(`python3 -c 'import os, requests, requests_kerberos
print(requests.get(os.environ["START"], auth=requests_kerberos.HTTPKerberosAuth(), allow_redirects=False).headers["Location"])'`), "code=")
	})
	g.check("mutual authentication with and without SPNEGO", func(t *testing.T) {
		assert.Equal(t, "True True\nTrue True", g.runScript(`python3 -c 'import base64, gssapi, os, requests
for mechanism in "1.3.6.1.5.5.2", "1.2.840.113554.1.2.2":
    context = gssapi.SecurityContext(name=gssapi.Name("HTTP@localhost", gssapi.NameType.hostbased_service),
        mech=gssapi.OID.from_int_seq(mechanism), flags=gssapi.RequirementFlag.mutual_authentication)
    browser = requests.Session()
    browser.headers["User-Agent"] = "a browser"
    challenge = browser.get(os.environ["START"])
    answer = browser.get(challenge.url, headers={"Authorization": b"Negotiate " + base64.b64encode(context.step())}, allow_redirects=False)
    context.step(base64.b64decode(answer.headers["WWW-Authenticate"].split()[1]))
    print(context.complete, "code=" in answer.headers["Location"])'`))
	})
	g.check("several domains", func(*testing.T) {
		g.runScript("keyraft user-store create SALES --type active_directory --url ldap://127.0.0.1:1 --user-base dc=sales")
		g.run("Several domains")
	})
}

func TestGuideNTLM(t *testing.T) {
	testsuite.Join(t, "directories")
	g := openPage(t, userGuides+"ntlm.md")
	g.requireDebian("samba", "winbind", "gss-ntlmssp", "python3-gssapi")
	g.setenv("PYTHONPATH", g.installOnce("python3", "python3 -m pip install -q --target . pyspnego==0.13.0 requests==2.34.2"))
	d := testpeer.StartSamba(t)
	g.replace("CORP", d.Name)
	g.replace("/usr/bin/ntlm_auth", strings.Join(d.NTLMAuthCommand(t), ", "))
	g.replace("https://login.example.com", "http://"+g.addr(9763))
	g.replace("login.example.com", "127.0.0.1")
	g.startKeyraft("--config", "keyraft.yaml")
	g.setenv("PASSWORD", testpeer.UserPassword)
	g.runScript(fmt.Sprintf("keyraft user-store create %s --type samba --url %s --bind-dn %s --bind-password-file %s --user-base %s --timeout 30s",
		d.Name, d.URL, testpeer.DomainReader, g.writeFile("reader.password", testpeer.UserPassword), testpeer.DomainBase))
	g.run("Enable NTLM")
	g.expectUserToken(g.run("Get a token"), "LAB/alice")

	script := g.runScript("cat ntlm_token.py")
	runWith := func(from, to string) string {
		require.Contains(g.t, script, from)
		g.writeFile("ntlm_token.py", strings.Replace(script, from, to, 1))
		return g.run("Get a token")
	}
	const target = `hostname="127.0.0.1", service="HTTP", `
	for name, change := range map[string][2]string{
		"no host name":                 {target, ""},
		"the issuer's port":            {`"127.0.0.1"`, `"` + g.addr(9763) + `"`},
		"SPNEGO":                       {`protocol="ntlm"`, `options=spnego.NegotiateOptions.use_negotiate`},
		"standard base64, not escaped": {`token", form,`, `token", "&".join(f"{k}={v if k != 'windows_token' else v.decode()}" for k, v in form.items()), headers={"Content-Type": "application/x-www-form-urlencoded"},`},
	} {
		g.check(name, func(*testing.T) { g.expectUserToken(runWith(change[0], change[1]), "LAB/alice") })
	}
	for _, host := range []string{"evil.example", "127.0.0.1:1"} {
		g.check("a response for "+host, func(t *testing.T) {
			assert.Empty(t, g.parseTokens(runWith(`"127.0.0.1"`, `"`+host+`"`)).Access)
			assert.Contains(t, g.runScript("keyraft refusals"), "HTTP/"+host)
		})
	}
	g.check("gss-ntlmssp signs only inside SPNEGO", func(t *testing.T) {
		_, requests, _ := strings.Cut(script, "def send")
		g.writeFile("gss.py", `import base64, gssapi, os, requests, sys
mechanism = gssapi.OID.from_int_seq(sys.argv[1])
user = gssapi.Name(r"LAB\alice", gssapi.NameType.user)
credentials = gssapi.raw.acquire_cred_with_password(user, os.environ["PASSWORD"].encode(), usage="initiate", mechs=[mechanism]).creds
credentials = gssapi.Credentials(credentials)
ntlm = gssapi.SecurityContext(name=gssapi.Name("HTTP@127.0.0.1", gssapi.NameType.hostbased_service), mech=mechanism,
    creds=credentials, usage="initiate")
def send`+requests)
		const run = "SECRET=$(cat old-desk.secret) PYTHONPATH= KRB5_CONFIG=/dev/null /usr/bin/python3 gss.py "
		g.expectUserToken(g.runScript(run+"1.3.6.1.5.5.2"), "LAB/alice")
		assert.Empty(t, g.parseTokens(g.runScript(run+"1.3.6.1.4.1.311.2.2.10")).Access)
		assert.Contains(t, g.runScript("keyraft refusals"), "no signature (MIC)")
	})
}
