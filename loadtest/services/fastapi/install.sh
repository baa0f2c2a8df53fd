#!/usr/bin/env bash
# Installs this service into the current folder, with the library from the folder $SDK.
set -euo pipefail
python3 -m venv .
bin/pip install --quiet fastapi==0.171.0 'uvicorn[standard]==0.59.1' "$SDK/python"
cp "$(dirname "$0")/server.py" .
