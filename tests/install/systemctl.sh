#!/usr/bin/env bash
# Stands in for systemctl on the machines of hosts.sh. It runs the commands of the packaged unit with its User,
# StateDirectory, UMask and AmbientCapabilities, but without its sandbox. The log is /var/log/postino.log.
set -euo pipefail
unit=/usr/lib/systemd/system/postino.service pid=/run/postino.pid log=/var/log/postino.log
as_service=(env -i ${RUST_MIN_STACK:+"RUST_MIN_STACK=$RUST_MIN_STACK"} setpriv --reuid=postino --regid=postino
    --clear-groups --inh-caps=+net_bind_service --ambient-caps=+net_bind_service)

value() { sed -n "s/^$1=-\?//p" $unit; }

start() {
    local command data
    data=/var/lib/$(value StateDirectory)
    mkdir -p "$data"
    # Like systemd, it looks no further if the directory itself has the right owner.
    [ "$(stat -c %U "$data")" = postino ] || chown -R postino: "$data"
    chmod "$(value StateDirectoryMode)" "$data"
    umask "$(value UMask)"
    while read -r -a command; do
        "${as_service[@]}" "${command[@]}" >>$log 2>&1 || true
    done < <(value ExecStartPre)
    read -r -a command < <(value ExecStart)
    "${as_service[@]}" "${command[@]}" </dev/null >>$log 2>&1 &
    echo $! >$pid
}

case $* in
    "enable --now postino" | "start postino") start ;;
    "reload postino") "${as_service[@]}" env "MAINPID=$(<$pid)" sh -c "$(value ExecReload)" ;;
    "stop postino")
        kill -TERM "$(<$pid)"
        timeout "$(value TimeoutStopSec)" tail --pid "$(<$pid)" -f /dev/null
        ;;
    *) echo "no stand-in for: systemctl $*" >&2; exit 1 ;;
esac
