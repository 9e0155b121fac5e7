#!/usr/bin/env bash
# What `helm test` runs: every store belongs to the cluster and knows all leaders, and every
# protocol greets through its Service. On a standby: every store follows the archive.
#
# STORES   the stores' gRPC endpoints, separated by spaces
# PATIENCE seconds for the stores to become healthy, and for the Services to accept a connection [60]
# GREETS   NAME=HOST:PORT=GREETING, separated by spaces; "_" stands for a space
#
# Where pods are among the networks whose connections start with a PROXY header, they are not greeted without one.
set -uo pipefail
failed=0
no() { echo "FAILED: $*"; failed=1; }

# look STORE: sets "wrong" to what is wrong with it; to nothing, if it is well.
cluster='' standby=
look() {
    local answer id
    wrong=
    if ! answer=$(postino cluster status --json --endpoint "$1" 2>&1); then
        wrong="does not answer: $answer"
        return
    fi
    id=$(awk '$1 == "\"cluster\":" { gsub(/[",]/, "", $2); print $2 }' <<<"$answer")
    if grep -q '^  "standby": {' <<<"$answer"; then
        standby=yes
        grep -q '"phase": "following"' <<<"$answer" || wrong="does not follow the archive yet"
    elif [ -z "$id" ]; then
        wrong="belongs to no cluster"
    elif [ "${cluster:=$id}" != "$id" ]; then
        wrong="belongs to a different cluster than the previous stores"
    elif grep -q '"leader": null' <<<"$answer"; then
        wrong="has a shard without a leader"
    elif grep '"halted":' <<<"$answer" | grep -qv '""'; then
        wrong="has a halted replica"
    fi
}

for store in ${STORES:?}; do
    look "$store"
    while [ -n "$wrong" ] && [ $SECONDS -lt "${PATIENCE:-60}" ]; do
        sleep 1
        look "$store"
    done
    if [ -n "$wrong" ]; then no "$store $wrong"; else echo "ok: $store"; fi
done

# greeting HOST PORT [HEADER]: sets "line" to the first line that a server sends.
greeting() {
    line=
    # Each node's network policy admits a new pod at its own time.
    until { exec 3<>"/dev/tcp/$1/$2"; } 2>/dev/null; do
        [ $SECONDS -lt "${PATIENCE:-60}" ] || return 0
        sleep 1
    done
    [ -z "${3:-}" ] || printf '%s\r\n' "$3" >&3
    read -r -t 10 line <&3 || true
    exec 3>&-
}

# A standby serves no clients.
[ -z "$standby" ] || exit $failed
for entry in ${GREETS:-}; do
    IFS='=' read -r name address wanted <<<"$entry"
    wanted=${wanted//_/ }
    greeting "${address%:*}" "${address##*:}"
    [ -n "$line" ] || greeting "${address%:*}" "${address##*:}" "PROXY UNKNOWN"
    case $line in
        "$wanted"*) echo "ok: $name at $address: $line" ;;
        *) no "$name at $address says \"$line\", not \"$wanted\"" ;;
    esac
done
exit $failed
