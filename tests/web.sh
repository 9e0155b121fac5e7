#!/usr/bin/env bash
# Tests web mail, the console, JMAP, DAV and /api/send: the front end's unit tests, then Chromium and other clients
# against the binary. The binary is $POSTINO_BIN, or the one that tests/run.sh builds.
# usage: web.sh [ARGUMENT…]      arguments of `playwright test`, such as a file; they skip the unit tests
#        web.sh --cluster [ARGUMENT…]   the same with three stores and a process for each role, not `postino dev`
#        web.sh --pictures       takes the screenshots in deploy/docs/pictures
#        web.sh --types         generates the console's types from the OpenAPI document
#        web.sh --firefox        runs the tests of reading, replying and printing in Debian's Firefox
#        web.sh --install        only installs what the tests need
# The Python clients are installed in $POSTINO_WEB_TOOLS (~/.cache/postino-web).
set -euo pipefail
cd "$(dirname "$0")/.."
top=$PWD
if [ "${1:-}" = --cluster ]; then
    export POSTINO_STORES=3
    shift
fi

deploy/packages.sh browser
tools=${POSTINO_WEB_TOOLS:-${HOME:-/tmp}/.cache/postino-web}
target=${CARGO_TARGET_DIR:-${HOME:-/tmp}/.cache/postino-target}
POSTINO_BIN=$(realpath -m "${POSTINO_BIN:-$target/debug/postino}")
if [ "${1:-}" != --install ] && [ ! -x "$POSTINO_BIN" ]; then
    echo "$POSTINO_BIN does not exist: build it, or set POSTINO_BIN" >&2
    exit 1
fi

# A test peer under the GPL, like swaks. It is not part of any build.
# It does not install on Python 3.15, so .python-version has 3.14.
jmapc=jmapc==0.4.0
# Decrypts push messages.
ece=http-ece==1.2.3
resend=resend==2.64.0
anymail=(django-anymail==15.3 django==6.1.4 svix==2.12.0)
scim=(scim2-tester==0.6.5 scim2-client==0.14.1 scim2-models==0.12.7 httpx2==2.19.0)
dav=(caldav==3.7.0 vdirsyncer==0.21.0 icalendar==7.3.3 recurring-ical-events==3.10.3 vobject==0.9.15)
# python_with VARIABLE PACKAGE…: exports the path of a Python that has these packages.
python_with() {
    local venv
    venv=$tools/$(cksum <<<"${*:2} $(python3 --version)" | cut -d ' ' -f 1)
    # The marker is written last, so an interrupted installation is repeated.
    if [ ! -e "$venv/installed" ]; then
        echo "installing ${*:2}"
        python3 -m venv --clear "$venv"
        "$venv/bin/pip" install -q --no-compile --disable-pip-version-check "${@:2}"
        touch "$venv/installed"
    fi
    export "$1=$venv/bin/python3"
}
# Separate environments: caldav replaces urllib3 with a fork, with which jmapc hangs.
python_with POSTINO_JMAPC_PYTHON "$jmapc" "$ece" "$resend" "${scim[@]}"
python_with POSTINO_DAV_PYTHON "${dav[@]}"
python_with POSTINO_ANYMAIL_PYTHON "${anymail[@]}"
export POSTINO_BIN

cd services/web/ui
"$top/tests/npm.sh" . api-types
[ "${1:-}" != --install ] || exit 0
PATH=$PWD/node_modules/.bin:$PATH
[ "${1:-}" != --types ] || POSTINO_WRITE_TYPES=1 exec playwright test api-types
[ "${1:-}" != --pictures ] || POSTINO_PICTURES=$top/deploy/docs/pictures exec playwright test
if [ "${1:-}" = --firefox ]; then
    "$top/deploy/packages.sh" firefox
    POSTINO_FIREFOX=$(command -v firefox-esr) exec playwright test
fi
[ $# -eq 0 ] || exec playwright test "$@"

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
mapfile -t sources < <(find src -name '*.test.ts')
esbuild "${sources[@]}" --bundle --platform=node --format=esm --out-extension:.js=.mjs --outdir="$scratch" \
    --log-level=warning
mapfile -t programs < <(find "$scratch" -name '*.mjs')
status=0
node --test --test-reporter=spec --test-reporter-destination=stdout \
    --test-reporter=tap --test-reporter-destination="$scratch/tap" "${programs[@]}" || status=1
awk '$1 == "#" { n[$2] = $3 } END {
    failed = n["fail"] + n["cancelled"]
    printf "test result: %s. %d passed; %d failed; %d ignored\n", failed ? "FAILED" : "ok", n["pass"], failed, n["skipped"]
}' "$scratch/tap"
playwright test || status=1
exit "$status"
