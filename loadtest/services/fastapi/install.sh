#!/usr/bin/env bash
# Installs this service into the current folder, with the library from the folder $SDK.
set -euo pipefail
python3 -m venv .
bin/pip install --quiet fastapi==0.173.0 'uvicorn[standard]==1.0.0' "$SDK/python"
cp "$(dirname "$0")/server.py" .
