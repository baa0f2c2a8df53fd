#!/usr/bin/env bash
# Runs the usual linter of each language on every file that exempt.txt does not list, whether git tracks it yet or not.
# "make lint" calls this script, and lints the main Go module itself.
#
#   tools/lint/run.sh [LANGUAGE...]   some of: go java javascript python shell
#
# A linter is installed into the user's cache when a file first needs it. Only shellcheck and golangci-lint must be there already.
set -euo pipefail
cd "$(dirname "$0")/../.."

config=$PWD/tools/lint
golangci_lint=${GOLANGCI_LINT:-$PWD/bin/golangci-lint}
last_exempt_commit=8ad0171aa
all_languages=(go java javascript python shell)

lint_go() {
	local file module modules status=0
	mapfile -t modules < <(for file; do find_go_module "$file"; done | sort -u)
	for module in "${modules[@]}"; do
		lint_go_module "$module" "$@" || status=1
	done
	return $status
}

# golangci-lint reads whole packages, so a patch that adds the files tells it which findings count.
lint_go_module() {
	local module=$1 file files=() packages
	for file in "${@:2}"; do
		[ "$(find_go_module "$file")" != "$module" ] || files+=("./${file#"$module"/}")
	done
	mapfile -t packages < <(dirname "${files[@]}" | sort -u)

	for file in "${files[@]}"; do
		printf '+++ b/%s\n@@ -0,0 +1 @@\n+\n' "${file#./}"
	done >"$scratch/new.patch"
	(cd "$module" && "$golangci_lint" run --config "$config/../../.golangci.yml" --new-from-patch "$scratch/new.patch" --whole-files \
		"${packages[@]}")
}

lint_java() {
	local home
	home=$(install_linter pmd pom.xml) || return
	java -XX:TieredStopAtLevel=1 -cp "$home/lib/*" net.sourceforge.pmd.cli.PmdCli check --no-progress --no-cache \
		--rulesets rulesets/java/quickstart.xml -- "$@"
}

# The configuration imports the plugins, so it has to lie beside them.
lint_javascript() {
	local home
	home=$(install_linter eslint package.json package-lock.json eslint.config.js) || return
	"$home/node_modules/.bin/eslint" --config "$home/eslint.config.js" --max-warnings 0 -- "$@"
}

lint_python() {
	local home
	home=$(install_linter ruff requirements.txt) || return
	"$home/bin/ruff" check --quiet --no-cache --config "$config/ruff.toml" -- "$@"
}

lint_shell() {
	command -v shellcheck >/dev/null || { echo "install shellcheck, such as with: apt-get install shellcheck" >&2 && return 1; }
	shellcheck --external-sources -- "$@"
}

# install_linter NAME FILE... prints a folder in which install_NAME has run beside copies of these files of tools/lint.
# It is outside the checkout, because an npm package holds Go files that "go test ./..." would find.
install_linter() {
	local name=$1 checksum home
	checksum=$(cd "$config" && cat "${@:2}" | git hash-object --stdin)
	home=${XDG_CACHE_HOME:-$HOME/.cache}/keyraft/lint/$name-${checksum:0:16}
	if [ ! -e "$home/installed" ]; then
		mkdir -p "$home"
		(cd "$config" && cp "${@:2}" "$home" && cd "$home" && "install_$name" && touch installed) >&2 || return
	fi
	echo "$home"
}

install_eslint() {
	npm ci --engine-strict --ignore-scripts --no-audit --no-fund
}

install_pmd() {
	mvn --batch-mode --quiet dependency:copy-dependencies -DoutputDirectory=lib
}

install_ruff() {
	python3 -m venv . && bin/pip install --quiet --disable-pip-version-check --requirement requirements.txt
}

# find_go_module FILE prints the folder of the nearest go.mod.
find_go_module() {
	local folder=./$1
	until [ "$folder" = . ] || [ -e "$folder/go.mod" ]; do
		folder=${folder%/*}
	done
	echo "${folder#./}"
}

# detect_language FILE sets $language, which is empty if no linter of this script reads the file.
detect_language() {
	local first_line module
	language=
	case /$1 in
	/web/portal/dist/*) ;; # built
	*.go) for module in "${nested_modules[@]}"; do [[ $1 != "$module"/* ]] || language=go; done ;;
	*.java) language=java ;;
	*.js | *.jsx | *.cjs | *.mjs | *.ts | *.tsx | *.cts | *.mts) language=javascript ;;
	*.py | *.pyi) language=python ;;
	*.sh | *.bash) language=shell ;;
	*)
		IFS= read -r -n 100 first_line <"$1" || true
		if [[ $first_line =~ ^#!.*[/\ ](ba|da|k)?sh($|\ ) ]]; then language=shell; fi
		if [[ $first_line =~ ^#!.*[/\ ]python ]]; then language=python; fi
		;;
	esac
}

# read_exempt_files fills $exempt. It fails if an entry names no file or, where the clone has the history, no older file.
read_exempt_files() {
	local file origin status=0
	local -A older=()
	while IFS= read -r -d '' file; do
		older[$file]=1
	done < <(git ls-tree -rz --name-only "$last_exempt_commit" 2>/dev/null)

	while read -r file origin; do
		exempt[$file]=1
		if [ ! -f "$file" ]; then
			echo "tools/lint/exempt.txt: $file is gone; remove its line, or put the new name in front" >&2
			status=1
		elif [ ${#older[@]} -gt 0 ] && [ -z "${older[${origin:-$file}]:-}" ]; then
			echo "tools/lint/exempt.txt: ${origin:-$file} is newer than commit $last_exempt_commit, so it cannot be exempt" >&2
			status=1
		fi
	done < <(grep -vE '^(#|$)' "$config/exempt.txt")
	return $status
}

list_files() {
	git ls-files -z --cached --others --exclude-standard --deduplicate -- "$@"
}

[ $# -gt 0 ] || set -- "${all_languages[@]}"
for language; do
	[[ " ${all_languages[*]} " = *" $language "* ]] || { echo "there is no language '$language'; give some of: ${all_languages[*]}" >&2 && exit 2; }
done

scratch=$(mktemp -d)
trap 'rm -r "$scratch"' EXIT
failed=()
declare -A exempt
read_exempt_files || failed+=(exempt.txt)

mapfile -d '' nested_modules < <(list_files '*/go.mod')
nested_modules=("${nested_modules[@]%/go.mod}")
list_files >"$scratch/files"
while IFS= read -r -d '' file; do
	if [ -n "${exempt[$file]:-}" ] || [ ! -f "$file" ]; then continue; fi
	detect_language "$file"
	[ -z "$language" ] || printf '%s\0' "$file" >>"$scratch/$language"
done <"$scratch/files"

for language; do
	[ -e "$scratch/$language" ] || continue
	mapfile -d '' files <"$scratch/$language"
	"lint_$language" "${files[@]}" || failed+=("$language")
done
[ ${#failed[@]} = 0 ] || { echo "lint has failed for: ${failed[*]}" >&2 && exit 1; }
