#!/usr/bin/env bash
# The chart's dashboards as pictures, to look at: starts a cluster and a Prometheus, gives them some
# minutes of mail with failures in it, and draws what each panel asks for about as Grafana would.
# usage: dashboards.sh --pictures FOLDER
# Fails if a panel has nothing to show. POSTINO_BIN may name a postino that is already built; what draws is
# kept in $POSTINO_PLOT_TOOLS (~/.cache/postino-plot).
set -euo pipefail
if [ $# -ne 2 ] || [ "$1" != --pictures ]; then
    sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0" >&2
    exit 2
fi
folder=$(realpath -m -- "$2")
cd "$(dirname "$0")/.."

tools=${POSTINO_PLOT_TOOLS:-${HOME:-/tmp}/.cache/postino-plot}
pinned=matplotlib==3.11.2
version="$pinned $(python3 --version)"
if [ "$(cat "$tools/version" 2>/dev/null)" != "$version" ]; then
    echo "installing $version"
    mkdir -p "$(dirname "$tools")"
    scratch=$(mktemp -d "$tools.partial.XXXXXX")
    python3 -m venv "$scratch"
    "$scratch/bin/pip" install -q --disable-pip-version-check "$pinned"
    echo "$version" >"$scratch/version"
    rm -rf "$tools"
    # In one step, so that what is there is whole.
    mv -T "$scratch" "$tools"
fi

PROMETHEUS=${POSTINO_SERVERS:-${HOME:-/tmp}/.cache/postino-servers}/prometheus/usr/bin/prometheus
[ -x "$PROMETHEUS" ] || PROMETHEUS=$(command -v prometheus) || {
    echo "there is no prometheus: deploy/packages.sh test" >&2
    exit 1
}
POSTINO_BIN=${POSTINO_BIN:-$(deploy/build.sh)}
export PROMETHEUS POSTINO_BIN PYTHONDONTWRITEBYTECODE=1
exec "$tools/bin/python3" tests/dashboards/run.py "$folder"
