#!/usr/bin/env bash
# Runs shellcheck on shell scripts, ruff on Python files, and mypy (strict) on Python files that are not
# tests. A test is a file under a directory named tests, or named test_*.py. The files in
# tests/lint-exempt.txt are not checked.
# Runs tsc and Biome on the front end.
# Runs buf breaking on the .proto files (tests/proto.sh).
# Runs actionlint on the workflows, if micromamba exists to install it.
# usage: lint.sh
# ruff, mypy, buf and actionlint are installed in $POSTINO_LINT_TOOLS (~/.cache/postino-lint).
set -euo pipefail
[ $# -eq 0 ] || { echo "usage: lint.sh" >&2; exit 2; }
cd "$(dirname "$0")/.."

deploy/packages.sh lint
pinned=(ruff==0.17.9 mypy==2.5.0)
tools=${POSTINO_LINT_TOOLS:-${HOME:-/tmp}/.cache/postino-lint}
venv=$tools/$(cksum <<<"${pinned[*]} $(python3 --version)" | cut -d ' ' -f 1)
# The marker is written last, so an interrupted installation is repeated.
if [ ! -e "$venv/installed" ]; then
    echo "installing ${pinned[*]}"
    python3 -m venv --clear "$venv"
    "$venv/bin/pip" install -q --no-compile --disable-pip-version-check "${pinned[@]}"
    touch "$venv/installed"
fi

status=0
declare -A exempt
while read -r file; do
    exempt[$file]=yes
    # Otherwise a new file of that name would be exempt.
    [ -e "$file" ] || { echo "error: tests/lint-exempt.txt lists $file, which does not exist"; status=1; }
done < <(grep -v -e '^#' -e '^$' tests/lint-exempt.txt)

# Prints the language of a file, from its extension or else its #! line.
language() {
    local first=
    case $1 in
        *.sh | *.bash) echo shell; return ;;
        *.py | *.pyi) echo python; return ;;
    esac
    IFS= read -r -n 100 first <"$1" || true
    if [[ $first =~ ^#!.*[/\ ](ba|da)?sh(\ |$) ]]; then
        echo shell
    elif [[ $first =~ ^#!.*[/\ ]python ]]; then
        echo python
    fi
}

# The files come from find, not git: a source archive has no repository.
shell=() python=() typed=()
while IFS= read -r -d '' file; do
    [ -z "${exempt[${file#./}]:-}" ] || continue
    case $(language "$file") in
        shell) shell+=("$file") ;;
        python)
            python+=("$file")
            [[ $file == */tests/* || ${file##*/} == test_*.py ]] || typed+=("$file")
            ;;
    esac
done < <(find . \( -name .git -o -name .venv -o -name node_modules -o -path ./target -o -path './postino-*' \) \
    -prune -o -type f -print0 | sort -z)

echo "files to check: shellcheck ${#shell[@]}, ruff ${#python[@]}, mypy ${#typed[@]}"
[ ${#shell[@]} -eq 0 ] || shellcheck --external-sources "${shell[@]}" || status=1
[ ${#python[@]} -eq 0 ] || "$venv/bin/ruff" check --quiet --no-cache "${python[@]}" || status=1
# One file at a time: scripts in different directories may have the same module name. Imported modules give
# their types but are not reported, since they may be exempt.
for file in "${typed[@]}"; do
    "$venv/bin/mypy" --strict --follow-imports=silent --no-error-summary --cache-dir=/dev/null "$file" || status=1
done

ui=services/web/ui
tests/npm.sh "$ui"
(cd "$ui" && npm run --silent check) || status=1

tests/proto.sh || status=1

actionlint=$tools/actionlint/bin/actionlint
if [ ! -x "$actionlint" ] && command -v micromamba >/dev/null; then
    echo "installing actionlint"
    rm -rf "$tools/actionlint"
    micromamba create -q -y -p "$tools/actionlint" -c conda-forge 'actionlint=1.7'
fi
if [ -x "$actionlint" ]; then
    "$actionlint" .github/workflows/*.yaml || status=1
else
    echo "skipped: actionlint, which needs micromamba"
fi
exit "$status"
