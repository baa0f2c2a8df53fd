"""Configures Glewlwyd from Debian's unpacked packages in the folder ROOT, and runs it until it is killed."""
import glob
import gzip
import http.cookiejar
import json
import os
import sqlite3
import subprocess
import time
import urllib.request

ROOT, PORT, SECRET = os.environ["ROOT"], os.environ["PORT"], os.environ["SECRET"]
BASE = "http://127.0.0.1:" + PORT
with gzip.open(ROOT + "/usr/share/doc/glewlwyd/database/init.sqlite3.sql.gz", "rt") as schema:
    sqlite3.connect("glewlwyd.db").executescript(schema.read())
with open("glewlwyd.conf", "w") as conf:
    conf.write(f'port={PORT}\nbind_address="127.0.0.1"\nexternal_url="{BASE}"\nlogin_url="login.html"\napi_prefix="api"\n'
               'log_mode="console"\nlog_level="INFO"\ncookie_secure=0\nadmin_scope="g_admin"\nprofile_scope="g_profile"\n'
               'database={type="sqlite3"\npath="glewlwyd.db"}\n')
    for name, folder in dict(user="user", user_middleware="user_middleware", client="client", user_auth_scheme="scheme", plugin="plugin").items():
        os.makedirs(f"{ROOT}/usr/lib/glewlwyd/{folder}", exist_ok=True)
        conf.write(f'{name}_module_path="{ROOT}/usr/lib/glewlwyd/{folder}"\n')
server = os.getpid()
if os.fork():  # this process becomes the server, and its child configures it
    os.execve(ROOT + "/usr/bin/glewlwyd", ["glewlwyd", "-c", "glewlwyd.conf"], {"LD_LIBRARY_PATH": ":".join(glob.glob(ROOT + "/usr/lib/*-linux-*"))})
browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))


def post(path, body):
    browser.open(urllib.request.Request(BASE + "/api" + path, json.dumps(body).encode(), {"Content-Type": "application/json"}))


while os.getppid() == server:
    try:
        post("/auth/", {"username": "admin", "password": "password"})  # the schema's own
        break
    except OSError:
        time.sleep(0.1)
for scope in "read", "write", "introspect":
    post("/scope/", {"name": scope, "password_required": False, "scheme": {}})
for name, grant, scope in ("keyraft", "client_credentials", "introspect"), ("web", "code", "read"):
    post("/client/", {"client_id": name, "client_secret": SECRET, "confidential": True, "enabled": True, "scope": [scope],
                      "authorization_type": [grant], "token_endpoint_auth_method": ["client_secret_basic"], "redirect_uri": ["https://app.example/cb"]})
key = subprocess.check_output(["openssl", "genrsa", "2048"], text=True)
post("/mod/plugin/", {"module": "oidc", "name": "oidc", "display_name": "oidc", "parameters": {
    "iss": os.environ["ISSUER"], "jwt-type": "rsa", "jwt-key-size": "256", "key": key, "jwks-show": True,
    "cert": subprocess.check_output(["openssl", "rsa", "-pubout"], input=key, text=True),
    "access-token-duration": 3600, "refresh-token-duration": 3600, "code-duration": 600, "allow-non-oidc": True,
    "auth-type-client-enabled": True, "auth-type-code-enabled": True, "auth-type-refresh-enabled": True,
    "allowed-scope": ["openid", "read", "write", "introspect"],
    "introspection-revocation-allowed": True, "introspection-revocation-allow-target-client": True,
    "introspection-revocation-auth-scope": ["introspect"],
    "register-client-allowed": True, "register-client-auth-scope": [], "register-client-credentials-scope": ["read"],
    "register-client-management-allowed": True,
}})
