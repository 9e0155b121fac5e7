#!/usr/bin/env bash
# Does to a cluster under load whatever may happen to one, then proves that it kept every promise.
# Needs root: each store gets a network namespace of its own, one of them a disk in memory.
# usage: faults.sh [--seed N] [--seconds 60] [--kinds KIND,…] [--stores 4] [--senders 8]
#                  [--rate LETTERS-A-SECOND] [--bucket] [--keep FOLDER]
#        faults.sh --judge FOLDER/history.json
# Kinds: kill terminate stop deaf mute slow stall cut reset clock full (faults.sh --help). An hour is
# --seconds 3600; it needs 10 GiB of free memory and 22 GiB below $TMPDIR (/tmp), a minute 4 and 5 GiB.
# With --bucket, bodies move to SeaweedFS, which has faults too. Mail is deleted and backups are taken
# meanwhile. In the end one backup is restored, all accounts are removed, and the bucket must become empty.
# A run that fails says its seed, and where it left history and logs.
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
"$top/deploy/packages.sh" test
settings=$("$top/deploy/cargo-env.sh" --tests)
eval "$settings"
# Debug assertions are part of the proof.
"$top/tests/cargo.sh" build --bin postino --bin faults
exec "$CARGO_TARGET_DIR/debug/faults" "$@"
