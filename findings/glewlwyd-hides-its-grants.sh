#!/bin/sh
# Glewlwyd 2.7.5: its discovery document leaves out the client credentials grant, although it is enabled and works.
#
# Expected: client_credentials in grant_types_supported, which lists "the OAuth 2.0 Grant Type values that this OP
#           supports" (OpenID Connect Discovery §3).
# Seen:     ['authorization_code', 'implicit'], and a token for client_credentials. So software that trusts the
#           document does not offer that grant.
#
# Needs Debian 12 with its package lists, Python 3 and openssl. Exits 1 if the behaviour has changed.
set -eu
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
apt-get download -qq 'glewlwyd=2.7.5-*' libconfig9 libmariadb3 libpq5 liborcania2.3 libyder2.0 libhoel1.4 librhonabwy1.1 \
	libmicrohttpd12 libulfius2.7 libiddawc1.1 liboath0 libcbor0.8 2>/dev/null
for package in *.deb; do dpkg -x "$package" .; done
cat > main.py <<'PY'
import base64, glob, gzip, http.cookiejar, json, os, socket, sqlite3, subprocess, time, urllib.request

with socket.create_server(("127.0.0.1", 0)) as free:
    port = free.getsockname()[1]
base = f"http://127.0.0.1:{port}"
sqlite3.connect("db").executescript(gzip.open("usr/share/doc/glewlwyd/database/init.sqlite3.sql.gz", "rt").read())
with open("conf", "w") as conf:
    conf.write(f'port={port}\nbind_address="127.0.0.1"\nexternal_url="{base}"\nlogin_url="login.html"\napi_prefix="api"\n'
               'log_mode="console"\nlog_level="ERROR"\ncookie_secure=0\nadmin_scope="g_admin"\nprofile_scope="g_profile"\n'
               'database={type="sqlite3"\npath="db"}\n')
    for name, folder in dict(user="user", user_middleware="none", client="client", user_auth_scheme="scheme", plugin="plugin").items():
        os.makedirs(f"usr/lib/glewlwyd/{folder}", exist_ok=True)
        conf.write(f'{name}_module_path="{os.getcwd()}/usr/lib/glewlwyd/{folder}"\n')
server = subprocess.Popen(["usr/bin/glewlwyd", "-c", "conf"], stdout=subprocess.DEVNULL, env={"LD_LIBRARY_PATH": ":".join(glob.glob("usr/lib/*-linux-*"))})
web = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))
post = lambda path, body: web.open(urllib.request.Request(base + "/api" + path, json.dumps(body).encode(), {"Content-Type": "application/json"}))
try:
    while server.poll() is None:
        try:
            post("/auth/", {"username": "admin", "password": "password"})
            break
        except OSError:
            time.sleep(0.1)
    post("/scope/", {"name": "read", "password_required": False, "scheme": {}})
    post("/client/", {"client_id": "shop", "client_secret": "secret", "confidential": True, "enabled": True, "scope": ["read"],
                      "authorization_type": ["client_credentials"], "token_endpoint_auth_method": ["client_secret_basic"]})
    key = subprocess.check_output(["openssl", "genrsa", "2048"], text=True)
    post("/mod/plugin/", {"module": "oidc", "name": "oidc", "display_name": "oidc", "parameters": {
        "iss": base + "/api/oidc", "jwt-type": "rsa", "jwt-key-size": "256", "key": key,
        "cert": subprocess.check_output(["openssl", "rsa", "-pubout"], input=key, text=True, stderr=subprocess.DEVNULL),
        "allow-non-oidc": True, "auth-type-client-enabled": True, "auth-type-code-enabled": True}})
    grants = json.load(web.open(base + "/api/oidc/.well-known/openid-configuration"))["grant_types_supported"]
    token = json.load(web.open(urllib.request.Request(base + "/api/oidc/token", b"grant_type=client_credentials&scope=read",
                                                      {"Authorization": "Basic " + base64.b64encode(b"shop:secret").decode()})))
    print(grants, "access_token" in token)
finally:
    server.kill()
PY
got=$(python3 main.py)
echo "$got"
[ "$got" = "['authorization_code', 'implicit'] True" ] || exit 1
