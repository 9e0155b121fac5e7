#!/usr/bin/env bash
# Debian's Thunderbird against three stores, during rolling restarts: set-up, sending, archiving, an invitation,
# POP3, and an IMAP copy. A dialog, or a lost or doubled message, fails it.
# Not part of CI.
# usage: thunderbird.sh      (as root; the binary is $POSTINO_BIN, or it is built)
set -euo pipefail
[ $# -eq 0 ] || { echo "usage: thunderbird.sh" >&2; exit 2; }
cd "$(dirname "$0")/.."
deploy/packages.sh thunderbird
if [ -z "${POSTINO_BIN:-}" ]; then
    settings=$(deploy/cargo-env.sh)
    eval "$settings"
    deploy/cargo.sh build
    POSTINO_BIN=$CARGO_TARGET_DIR/release/postino
fi
# In namespaces of its own, Thunderbird reaches only these servers.
PYTHONPATH=tests/bench exec unshare --net --mount python3 -B tests/thunderbird/run.py "$POSTINO_BIN"
