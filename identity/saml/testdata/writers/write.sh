#!/usr/bin/env bash
# Usage: write.sh TOOLS FOLDER
#
# Has other programs sign and encrypt response.xml, and saves their messages and the keys in FOLDER. TOOLS holds their
# libraries. TestWritersOfTheCorpus installs those and runs this script.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd) tools=$1
cd "$2"
certify() { openssl req -x509 -nodes -days 3650 -subj "/CN=$1" -keyout "$1.key" -out "$1.pem" -newkey "${@:2}" 2>/dev/null; }
certify rsa rsa:2048
certify ec ec -pkeyopt ec_paramgen_curve:P-256
certify recipient rsa:2048
java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$tools/lib/*" "$here/Write.java" "$here/response.xml"
PYTHONPATH=$tools/python python3 "$here/write.py" "$here/response.xml"
NODE_PATH=$tools/node_modules node "$here/write.cjs" "$here/response.xml"
rm rsa.key ec.key
