#!/usr/bin/env bash
# Measures the store and the whole system on this machine, and prints tables and lines of JSON. Not part
# of CI. Data goes to $TMPDIR (/tmp), which must be on a disk, and is deleted at the end. The columns
# at_least and at_most are the goals for the preceding column: see "Goals" in tests/README.md.
#
# usage: figures.sh                       every figure with its defaults: about an hour, 20 GiB free;
#                                         continues after a failure, then exits with 1
#        figures.sh FIGURE [OPTIONS]      one of them; --help lists its options
#
# FIGURE: proposals   per second and in bytes, beside raw fdatasync and RocksDB
#         mail        bytes written per byte of mail
#         accounts    bytes per account, with a million of them
#         failover    downtime when a leading store is killed or stopped: 100 times each
#         backlog     delivery to a live destination with a million deferred messages, and the queue's memory
#         idle        the cost of an idle cluster
#         mailbox     a mailbox of a million messages beside one of a thousand
#         tracking    a search in a tracking history of a million events
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
all=(proposals mail accounts failover backlog idle mailbox tracking)
usage() { sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0" >&2; exit 2; }
[ $# -eq 0 ] || [[ " ${all[*]} " = *" $1 "* ]] || usage

settings=$("$top/deploy/cargo-env.sh")
eval "$settings"
"$top/deploy/packages.sh" build
[ -z "${POSTINO_BIN:-}" ] || "$top/deploy/refuse-quick.sh" "$POSTINO_BIN"

TMPDIR=$(mktemp -d)
export TMPDIR
finish() {
    local dir
    # If its program was killed, what was measured still runs.
    for dir in "$TMPDIR"/postino-cluster-*; do
        [ ! -f "$dir/nodes" ] || "$top/deploy/cluster.sh" down "$dir" || true
    done
    rm -rf "$TMPDIR"
}
trap finish EXIT
trap 'exit 130' INT TERM

figure() {
    case $1 in
        proposals | mail | accounts)
            "$top/deploy/cargo.sh" bench --bench figures -- "$@"
            ;;
        *)
            "$top/deploy/cargo.sh" build --bin postino --bin figures &&
                "$CARGO_TARGET_DIR/release/figures" "$@"
            ;;
    esac
}

if [ $# -gt 0 ]; then
    figure "$@"
    exit
fi
failed=()
for name in "${all[@]}"; do
    echo "== $name"
    figure "$name" && continue
    failed+=("$name")
    # What it has left would be in the way of the next one.
    finish
    mkdir -m 700 "$TMPDIR"
done
[ ${#failed[@]} -eq 0 ] || { echo "failed: ${failed[*]}" >&2; exit 1; }
