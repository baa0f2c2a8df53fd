#!/bin/sh
# Runs Gitea on SQLite in the working folder, with the user ann, whose password is SECRET.
set -eu
cat > app.ini <<INI
I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = $PORT
ROOT_URL = $ISSUER/
DISABLE_SSH = true
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
[cron.update_checker]
ENABLED = false
INI
export GITEA_WORK_DIR="$PWD" HOME="$PWD" PATH="$ROOT/env/bin:$PATH"
gitea -c "$PWD/app.ini" migrate
gitea -c "$PWD/app.ini" admin user create --username ann --password "$SECRET" --email ann@example.com --must-change-password=false
exec gitea -c "$PWD/app.ini" web
