#!/usr/bin/env bash
# tools/fuzz.sh SECONDS PACKAGE... runs each fuzz function of the packages, and lists those that fail.
set -euo pipefail
go=${GO:-go} seconds=$1
log=$(mktemp)
trap 'rm "$log"' EXIT

# Go 1.26 sometimes reports the end of -fuzztime as a failure, without an input. Such a run is repeated.
fuzz() {
	for _ in 1 2 3; do
		$go test -vet=off -run '^$' -fuzz "^$2\$" -fuzztime "${seconds}s" -fuzzminimizetime 1x "$1" | tee "$log" && return
		grep -qx '    context deadline exceeded' "$log" || break
	done
	return 1
}

functions=$($go test -vet=off -list '^Fuzz' "${@:2}" | awk '/^Fuzz/ { names[n++] = $1 } /^ok/ { for (i = 0; i < n; i++) print $2 ":" names[i]; n = 0 }')
failed=()
for function in $functions; do
	echo "$function"
	fuzz "${function%:*}" "${function#*:}" || failed+=("$function")
done
if [ ${#failed[@]} -gt 0 ]; then
	printf 'failed: %s\n' "${failed[@]}" >&2
	exit 1
fi
