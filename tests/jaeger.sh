#!/usr/bin/env bash
# Starts Jaeger 2 with the chart's configuration, and a Postino. Sends a delivered, a late, a deferred,
# a bounced and a refused message, and finds their traces by Jaeger's search. The first run builds Jaeger with Go.
# usage: jaeger.sh                    until Ctrl-C, for a browser
#        jaeger.sh --pictures FOLDER  saves screenshots of the search and of each trace, and exits
# The README's picture, deploy/docs/pictures/trace.png, is a copy of late.png.
# POSTINO_BIN may name a postino that is already built.
set -euo pipefail
case $#:${1:-} in
    0:) folder= ;;
    2:--pictures) folder=$(realpath -m -- "$2") ;;
    *) sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0" >&2; exit 2 ;;
esac
cd "$(dirname "$0")/.."

deploy/packages.sh jaeger
tests/chart.sh --install
jaeger=$(tests/jaeger/build.sh)
pages=$(tests/jaeger/pages.sh)
POSTINO_BIN=${POSTINO_BIN:-$(deploy/build.sh)}
# tests/jaeger uses modules of tests/chart.
export POSTINO_BIN PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$PWD/tests/chart
tools=${POSTINO_CHART_TOOLS:-${HOME:-/tmp}/.cache/postino-chart}
python=$tools/venv/bin/python3

dir=$(mktemp -d)
pids=()
finish() {
    [ ${#pids[@]} -eq 0 ] || kill "${pids[@]}" 2>/dev/null || true
    wait
    rm -rf "$dir"
}
trap finish EXIT
trap 'exit 130' INT TERM

read -r otlp ui query smtp closed slow < <(exec python3 tests/chart/ports.py 6)
pids+=($!)
otlp=127.0.0.1:$otlp ui=127.0.0.1:$ui smtp=127.0.0.1:$smtp
HELM=$tools/helm KUBECONFIG=/dev/null "$python" tests/jaeger/serve.py "$jaeger" "$pages" "$otlp" "$ui" "127.0.0.1:$query" &
pids+=($!)
flags=()
for listener in submission submissions imap imaps pop3 pop3s managesieve account web http admin; do
    flags+=("--$listener" 127.0.0.1:0)
done
# Mail to the closed port is deferred. Postino's own port refuses to relay, so mail to it bounces.
"$POSTINO_BIN" dev --data "$dir/data" --smtp "$smtp" "${flags[@]}" \
    --route late.test="127.0.0.1:$closed" --route refused.test="$smtp" \
    --route example.net="127.0.0.1:$slow" --set queue.remote.site_limit=1 \
    --set "telemetry.otlp_endpoint=http://$otlp" --set queue.min_backoff=2s >"$dir/log" 2>&1 &
pids+=($!)
"$python" tests/jaeger/letters.py "$dir/data/ports.json" "http://$ui" "$slow" >"$dir/traces"
while read -r name trace _; do
    echo "$name http://$ui/trace/$trace"
done <"$dir/traces"
if [ -z "$folder" ]; then
    echo "Jaeger: http://$ui/search?service=postino-ingress   (Ctrl-C ends it)"
    wait
    exit
fi

mkdir -p "$folder"
chromium=(chromium --headless --disable-gpu --disable-quic --no-first-run --hide-scrollbars
    --disable-background-networking --disable-component-update --disable-sync
    --user-data-dir="$dir/chromium" --virtual-time-budget=15000)
[ "$(id -u)" -ne 0 ] || chromium+=(--no-sandbox)
# picture NAME PATH HEIGHT
picture() {
    "${chromium[@]}" --window-size="1400,$3" --screenshot="$folder/$1.png" "http://$ui/$2" </dev/null 2>/dev/null
    echo "$folder/$1.png"
}
picture search 'search?service=postino-ingress&limit=20&lookback=1h' 1000
while read -r name trace spans; do
    # The page's header, and a row for each span.
    picture "$name" "trace/$trace" $((260 + 29 * spans))
done <"$dir/traces"
