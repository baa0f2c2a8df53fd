#!/usr/bin/env bash
# tools/area.sh AREA prints the pattern for "go test -run" that chooses one area of test/api.
set -euo pipefail
cd "$(dirname "$0")/../test/api"
areas=$(sed -n 's|^//   - ||p' doc.go)
if ! cut -d: -f1 <<<"$areas" | grep -qxF -- "$1"; then
	printf 'test/api has no area "%s". Choose one of these:\n%s\n' "$1" "$areas" >&2
	exit 2
fi
echo "^($(sed -nE 's/^func ((Test|Fuzz)[[:alnum:]_]+)\(.*/\1/p' "$1"_*.go | paste -sd '|' -))\$"
