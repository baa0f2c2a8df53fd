#!/usr/bin/env bash
# Installs this service into the current folder, with the library from the folder $SDK.
set -euo pipefail
npm init -y
npm install --save-exact --ignore-scripts --no-audit --no-fund --install-links express@5.3.0 jose@6.3.3 "$SDK/node"
cp "$(dirname "$0")/server.mjs" .
