#!/usr/bin/env bash
# Starts Jaeger and a Postino, and sends four messages to look at: one delivered, one deferred, one
# bounced and one refused.
# usage: jaeger.sh                    until Ctrl-C, for a browser
#        jaeger.sh --pictures FOLDER  saves screenshots of the search and of each trace, and exits
# POSTINO_BIN may name a postino that is already built.
set -euo pipefail
case $#:${1:-} in
    0:) folder= ;;
    2:--pictures) folder=$(realpath -m -- "$2") ;;
    *) sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0" >&2; exit 2 ;;
esac
cd "$(dirname "$0")/.."

deploy/packages.sh jaeger
settings=$(deploy/cargo-env.sh)
eval "$settings"
POSTINO_BIN=${POSTINO_BIN:-$(deploy/build.sh)}
# tests/jaeger uses modules of tests/chart.
export POSTINO_BIN PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$PWD/tests/chart
CARGO_TARGET_DIR=$CARGO_TARGET_DIR/jaeger cargo build --locked --manifest-path tests/jaeger/Cargo.toml

dir=$(mktemp -d)
pids=()
finish() {
    [ ${#pids[@]} -eq 0 ] || kill "${pids[@]}" 2>/dev/null || true
    wait
    rm -rf "$dir"
}
trap finish EXIT
trap 'exit 130' INT TERM

read -r otlp ui smtp < <(exec python3 tests/chart/ports.py 3)
pids+=($!)
otlp=127.0.0.1:$otlp ui=127.0.0.1:$ui smtp=127.0.0.1:$smtp
"$CARGO_TARGET_DIR/jaeger/debug/postino-jaeger" "$otlp" "$ui" &
pids+=($!)
flags=()
for listener in submission submissions imap imaps pop3 pop3s http admin; do
    flags+=("--$listener" 127.0.0.1:0)
done
# Nobody listens at port 1: what goes there is deferred. Its own port refuses to relay: what goes there
# comes back.
"$POSTINO_BIN" dev --data "$dir/data" --smtp "$smtp" "${flags[@]}" \
    --route late.test=127.0.0.1:1 --route refused.test="$smtp" \
    --set "telemetry.otlp_endpoint=http://$otlp" --set queue.min_backoff=2s >"$dir/log" 2>&1 &
pids+=($!)
python3 tests/jaeger/letters.py "$dir/data/ports.json" "http://$ui" >"$dir/traces"
cat "$dir/traces"
if [ -z "$folder" ]; then
    echo "Jaeger: http://$ui/search?service=postino-ingress   (Ctrl-C ends it)"
    wait
    exit
fi

mkdir -p "$folder"
chromium=(chromium --headless --disable-gpu --disable-quic --no-first-run --hide-scrollbars
    --disable-background-networking --disable-component-update --disable-sync
    --user-data-dir="$dir/chromium" --window-size=1600,1000 --virtual-time-budget=15000)
[ "$(id -u)" -ne 0 ] || chromium+=(--no-sandbox)
picture() {
    "${chromium[@]}" --screenshot="$folder/$1.png" "http://$ui/$2" </dev/null 2>/dev/null
    echo "$folder/$1.png"
}
picture search 'search?service=postino-ingress&limit=20&lookback=1h'
while read -r name trace; do
    picture "$name" "trace/$trace"
done <"$dir/traces"
