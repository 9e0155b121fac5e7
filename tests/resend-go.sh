#!/usr/bin/env bash
# Sends through Resend's Go SDK to `postino dev`: large attachments, batches and a schedule. Not part of CI.
# usage: resend-go.sh      (needs Go 1.27 or later; the binary is $POSTINO_BIN, or it is built)
set -euo pipefail
[ $# -eq 0 ] || { echo "usage: resend-go.sh" >&2; exit 2; }
cd "$(dirname "$0")/.."
command -v go >/dev/null || { echo "resend-go needs Go 1.27 or later" >&2; exit 1; }
POSTINO_BIN=${POSTINO_BIN:-$(deploy/build.sh)}

dir=$(mktemp -d)
server=
finish() {
    [ -z "$server" ] || kill "$server" 2>/dev/null || true
    wait
    rm -rf "$dir"
}
trap finish EXIT
trap 'exit 130' INT TERM

cp tests/resend-go/main.go "$dir"
go -C "$dir" mod init postino-resend-go
go -C "$dir" mod edit -go=1.27
go -C "$dir" get github.com/resend/resend-go/v3@v3.6.0
go -C "$dir" build -buildvcs=false -o client

flags=()
for listener in smtp submission submissions imap imaps pop3 pop3s managesieve account web http admin; do
    flags+=("--$listener" 127.0.0.1:0)
done
"$POSTINO_BIN" dev --data "$dir/data" "${flags[@]}" >"$dir/log" 2>&1 &
server=$! SECONDS=0
port() {
    python3 -c 'import json, sys; print(json.load(sys.stdin)[sys.argv[1]])' "$1" <"$dir/data/ports.json"
}
# The command fails until the server has its accounts.
until key=$("$POSTINO_BIN" account api-key add alice@example.org go --data "$dir/data" 2>>"$dir/log"); do
    if ! kill -0 "$server" 2>/dev/null || [ "$SECONDS" -gt 120 ]; then
        cat "$dir/log" >&2
        exit 1
    fi
    sleep 0.2
done
# Without the final slash, the SDK would post to /api/emails.
RESEND_BASE_URL="http://$(port web)/api/send/" RESEND_API_KEY=$key PASSWORD=postino-dev \
    FIRST_MESSAGE="pop3s://$(port pop3s)/1" "$dir/client"
