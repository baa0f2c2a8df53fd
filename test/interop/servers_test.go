package interop

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"net/url"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testjava"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/tools/proc"
)

// realServer is an authorization server that runs from public packages. Its command gets the variables ROOT (the folder
// of install), FILES (testdata/servers), ADDRESS, PORT, ISSUER and SECRET. Unless prepare does otherwise, it has the clients
// keyraft and web with that secret, and web only signs users in.
type realServer struct {
	name, install, command string
	path                   string   // of its issuer
	address                string   // to listen on; by default 127.0.0.1
	env                    []string // further variables
	takesInitialToken      bool     // SECRET is its initial access token too
	hasMachine             bool     // it has the client machine, since Keyraft can create none there, or none that gets every token
	prepare                func(t *testing.T, c *candidate, secret string)
}

const (
	pip = "python3 -m venv env && env/bin/pip install -q --no-compile "
	npm = "npm install --prefix . --silent --ignore-scripts --no-audit --no-fund "
)

// These servers have the user ann, and the client machine.
var (
	toolkit = realServer{
		name: "django-oauth-toolkit 3.4.2", install: pip + "django-oauth-toolkit==3.4.2 Django==5.2.20", path: "/o",
		command: `"$ROOT/env/bin/python" "$FILES/django_server.py"`, hasMachine: true, prepare: addLogin,
	}
	allauth = realServer{
		name: "django-allauth 65.24.0", install: pip + "django-allauth[idp-oidc]==65.24.0 Django==5.2.20",
		command: `"$ROOT/env/bin/python" "$FILES/allauth_server.py"`, hasMachine: true,
		prepare: func(t *testing.T, c *candidate, password string) {
			addLogin(t, c, password)
			c.userScopes = []string{"openid", "profile"}
		},
	}
	canaille = realServer{
		name: "Canaille 0.3.6", hasMachine: true, prepare: addLogin,
		// Its zxcvbn-rs-py has no build for Python 3.15 yet.
		install: `cp "$FILES"/.python-version . && "python$(cat .python-version)" -m venv env
			env/bin/pip install -q --no-compile 'canaille[front,oidc,sqlite]==0.3.6' Authlib==1.10.0`,
		command: `env AUTHLIB_INSECURE_TRANSPORT=1 "$ROOT/env/bin/python" "$FILES/canaille_server.py"`,
	}
)

var oidcProvider = realServer{
	name: "node-oidc-provider 9.16.1", install: npm + "oidc-provider@9.16.1", takesInitialToken: true,
	command: `env -C "$ROOT" node --input-type=module < "$FILES/oidc-provider.mjs"`,
	prepare: func(_ *testing.T, c *candidate, _ string) {
		c.login = &login{"ann", url.Values{"login": {"ann"}, "password": {"any"}}}
		c.userScopes = []string{"openid", "offline_access"}
	},
}

func addLogin(_ *testing.T, c *candidate, password string) {
	c.login = &login{"ann", url.Values{
		"username": {"ann"}, "login": {"ann"}, "password": {password}, "allow": {"Authorize"}, "answer": {"accept"}, "action": {"grant"},
	}}
}

func realServers(t *testing.T) []realServer {
	return []realServer{
		{
			name: "Authlib 1.10.0", install: pip + "Authlib==1.10.0 Flask==3.1.3", takesInitialToken: true,
			command: `env AUTHLIB_INSECURE_TRANSPORT=1 "$ROOT/env/bin/python" "$FILES/authlib_server.py"`,
		},
		{
			name: "better-auth 1.7.30", install: npm + "better-auth@1.7.30 @better-auth/oauth-provider@1.7.30", path: "/api/auth",
			command: `env -C "$ROOT" node --input-type=module < "$FILES/better-auth.mjs"`, takesInitialToken: true, hasMachine: true,
		},
		canaille, allauth, toolkit,
		{
			name: "django-oidc-provider 0.9.0", install: pip + "django-oidc-provider==0.9.0 Django==5.2.20", path: "/openid",
			command: `"$ROOT/env/bin/python" "$FILES/django_oidc_provider.py"`, hasMachine: true,
		},
		{
			name: "Gitea 1.25.5", install: `micromamba create -y -q -p "$PWD/env" -c conda-forge gitea=1.25.5`,
			command: `sh "$FILES/gitea.sh"`, prepare: prepareGitea,
		},
		{
			name: "Glewlwyd 2.7.5", path: "/api/oidc", command: `python3 "$FILES/glewlwyd.py"`,
			install: `apt-get download -qq 'glewlwyd=2.7.5-*' libconfig9 libmariadb3 libpq5 liborcania2.3 libyder2.0 libhoel1.4 \
				librhonabwy1.1 libmicrohttpd12 libulfius2.7 libiddawc1.1 liboath0 libcbor0.8
				for package in *.deb; do dpkg -x "$package" .; done`,
		},
		oidcProvider,
		newHydra(t, "Ory Hydra 2.3.0", "opaque"),
		newHydra(t, "Ory Hydra 2.3.0 with JWTs", "jwt"),
		{
			name: "Spring Authorization Server 7.2.0",
			install: `cp "$FILES"/spring/* . && mvn -q -B -Dprogram.version=` + testjava.SpringVersion + " " + testjava.CopyJars + `
				javac -proc:none -cp 'lib/*' -d classes Server.java && cp application.yaml classes # ` +
				testjava.HashSources(t, "testdata/servers/spring"),
			command: "java " + testjava.QuickJVM + ` -cp "$ROOT/classes:$ROOT/lib/*" example.Server`,
			prepare: func(_ *testing.T, c *candidate, _ string) { c.web.Secret += "-web" },
		},
	}
}

// TestRealServersAsKeyManagers adds each server with the type oidc. Keycloak and OpenAM get the same in their own tests.
func TestRealServersAsKeyManagers(t *testing.T) {
	testsuite.Join(t, "key-managers")
	requirePrograms(t, "python3", "node", "npm", "mvn", "javac", "micromamba", "openssl", "apt-get", "gcc")
	for _, server := range realServers(t) {
		t.Run(server.name, func(t *testing.T) { newScenario(t).prove(server.start(t)) })
	}
}

// start installs the server if necessary, and runs it until the test ends.
func (r realServer) start(t *testing.T) candidate {
	files, err := filepath.Abs("testdata/servers")
	require.NoError(t, err)
	root := testsuite.InstallOnce(t, r.install, "FILES="+files, "JAVA_TOOL_OPTIONS="+testjava.QuickJVM)

	ports, dir, secret := url.Values{}, t.TempDir(), rand.Text()+rand.Text()
	freePorts(t, ports, "port")
	address := cmp.Or(r.address, "127.0.0.1")
	c := candidate{
		name: r.name, kind: "oidc", issuer: "http://" + address + ":" + ports.Get("port") + r.path,
		connection: map[string]any{"client_id": "keyraft", "client_secret": secret}, web: appKey{Client: "web", Secret: secret},
	}

	p, err := proc.Start(proc.Spec{
		Bin: "sh", Args: []string{"-c", "exec " + r.command}, Dir: dir, Log: filepath.Join(dir, "server.log"),
		Env: append([]string{
			"ROOT=" + root, "FILES=" + files, "ADDRESS=" + address, "PORT=" + ports.Get("port"), "ISSUER=" + c.issuer, "SECRET=" + secret,
		}, r.env...),
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		if p.Kill(); t.Failed() {
			t.Log(p.TitledLogTail(r.name))
		}
	})

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	go func() { <-p.Done(); cancel() }()
	at := proc.API{Base: c.issuer + "/.well-known", HTTP: proc.NewHTTP()}
	require.NoError(t, proc.RetryUntil(ctx, "its discovery document", func(ctx context.Context) error {
		if at.Call(ctx, http.MethodGet, "/openid-configuration", nil, nil) == nil {
			return nil
		}
		return at.Call(ctx, http.MethodGet, "/oauth-authorization-server", nil, nil)
	}))

	if r.takesInitialToken {
		c.connection["initial_access_token"] = secret
	}
	if r.hasMachine {
		c.given = appKey{Client: "machine", Secret: secret}
	}
	if r.prepare != nil {
		r.prepare(t, &c, secret)
	}
	return c
}

// prepareGitea creates two applications, since Gitea has no registration.
func prepareGitea(t *testing.T, c *candidate, password string) {
	create := func(name string) appKey {
		var made struct {
			Client string `json:"client_id"`
			Secret string `json:"client_secret"`
		}
		api := proc.API{Base: "http://ann:" + password + "@" + c.issuer[len("http://"):], HTTP: proc.NewHTTP()}
		body := map[string]any{"name": name, "redirect_uris": []string{callback}, "confidential_client": true}
		require.NoError(t, api.Call(t.Context(), http.MethodPost, "/api/v1/user/applications/oauth2", body, &made))
		return appKey{Client: made.Client, Secret: made.Secret}
	}
	own := create("keyraft")
	c.connection = map[string]any{"client_id": own.Client, "client_secret": own.Secret}
	c.web = create("web")
	c.given = c.web
	c.login = &login{"ann", url.Values{"user_name": {"ann"}, "password": {password}, "granted": {"true"}}}
}
