#!/usr/bin/env bash
# Keeps a small data directory and its backup, as this version writes them, in tests/releases/NAME.tar.gz:
# once for each release. From then on tests/tests/parallel/releases.rs opens and restores them with every build.
# usage: release.sh [NAME]      left out, the version. $POSTINO_BIN names another build to write them.
set -euo pipefail
cd "$(dirname "$0")/.."
deploy/packages.sh build
settings=$(deploy/cargo-env.sh)
eval "$settings"
cargo build --release --locked --workspace --bins
"$CARGO_TARGET_DIR/release/release" "$@"
