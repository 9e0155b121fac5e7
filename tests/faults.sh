#!/usr/bin/env bash
# Injects faults into a cluster under load, with mutual TLS and encryption at rest. Checks that nothing
# acknowledged is lost, that no account is without service for over 10 s while a quorum is healthy, and
# that "cluster status" shows a store's fault within 20 s.
# The messages consist of Base64, and the stores reclaim the space of deleted bodies within 20 s.
# Needs root: each store gets a network namespace of its own, one of them a disk in memory.
# usage: faults.sh [--seed N] [--seconds N] [--kinds KIND,…] [--fault-seconds N] [--pairs] [--no-limits]
#                  [--stores 3] [--accounts 30] [--senders 8] [--rate MESSAGES-A-SECOND] [--bucket]
#                  [--archive] [--peers] [--keep FOLDER]
#        faults.sh --judge FOLDER/history.json
#        faults.sh --addresses [--kinds reused,swapped] [--case PROCESS,…] [--fault-seconds 10]
#   faults.sh                                  a short fault of each kind, in six minutes
#   faults.sh --kinds hung --fault-seconds 25  one fault
#   faults.sh --seconds 1800                   each kind for over 20 s, then up to a minute and in pairs
#   faults.sh --no-limits --stores 4           heavy load and moving replicas; outages are only reported
# Kinds (faults.sh --help):
#   processes  kill terminate stop frozen clock
#   network    deaf mute slow stall cut reset port clients client link
#   disks      full slow-sync hung eio corrupt old-volume old-volume-cut
#   peers      readers receivers uploaders (slow or stopped; only with --peers or --kinds)
#   addresses  reused swapped (only with --addresses)
# With --addresses, processes of all roles restart at each other's addresses while DNS is stale. Service must
# return within 10 s of correct DNS. That is a run of its own, without TLS: see addresses.py.
# Half an hour needs 5 GiB of free memory and 6 GiB below $TMPDIR (/tmp). An hour with --no-limits needs
# 12 and 19 GiB. The limits need an otherwise idle machine: each violation names the runner's own stalls.
# With --bucket, bodies move to SeaweedFS, which has faults too. Mail is deleted and backups are taken
# meanwhile. In the end one backup is restored, all accounts are removed, and the bucket must become empty.
# With --archive, the stores archive their logs: to a directory, or with --bucket to SeaweedFS. In the end
# the archive is restored at three random times. Each restore must have exactly the mail of its time.
# A run that fails says its seed, and where it left history and logs.
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
"$top/deploy/packages.sh" test
settings=$("$top/deploy/cargo-env.sh" --tests)
eval "$settings"
# Debug assertions are part of the proof. With a test among the targets, the build of tests/run.sh is reused.
"$top/tests/cargo.sh" build --bin postino --bin faults --test=quick
if [ "${1:-}" = --addresses ]; then
    exec "$top/tests/addresses.py" "$CARGO_TARGET_DIR/debug/postino" "${@:2}"
fi
exec "$CARGO_TARGET_DIR/debug/faults" "$@"
