#!/usr/bin/env bash
# tools/fuzz.sh SECONDS PACKAGE... runs each fuzz function of the packages, and lists those that fail.
set -euo pipefail
go=${GO:-go} seconds=$1
scratch=$(mktemp -d) cache=$($go env GOCACHE)/fuzz
trap 'rm -r "$scratch"' EXIT

# fuzz PACKAGE FUNCTION runs in the package's folder.
# Go 1.26 sometimes reports the end of -fuzztime as a failure, without an input. Such a run is repeated.
fuzz() {
	for _ in 1 2 3; do
		"$scratch/test" -test.run '^$' -test.fuzz "^$2\$" -test.fuzztime "${seconds}s" -test.fuzzminimizetime 1x \
			-test.fuzzcachedir "$cache/$1" | tee "$scratch/log" && return
		grep -qx '    context deadline exceeded' "$scratch/log" || break
	done
	return 1
}

packages=$($go list -f '{{.ImportPath}} {{.Dir}}' "${@:2}")
failed=()
while read -r -u 3 package folder; do
	grep -qs '^func Fuzz' "$folder"/*_test.go || continue
	$go test -vet=off -fuzz . -c -o "$scratch/test" "$package" # "go test -fuzz" would link it anew for each function
	functions=$(cd "$folder" && "$scratch/test" -test.list '^Fuzz')
	for function in $functions; do
		echo "$package:$function"
		(cd "$folder" && fuzz "$package" "$function") || failed+=("$package:$function")
	done
done 3<<<"$packages"
if [ ${#failed[@]} -gt 0 ]; then
	printf 'failed: %s\n' "${failed[@]}" >&2
	exit 1
fi
