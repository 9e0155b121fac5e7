#!/usr/bin/env bash
# cargo as the tests use it: our own crates have their debug assertions, are optimised less, and are linted
# while they compile (tests/rustc.sh). Dependencies stay as they are.
# usage: cargo.sh [--dev] COMMAND [-p PACKAGE] [FLAGS…]
#   --dev        our own crates are unoptimised, incremental and not linted: the quickest way from an edit to a result
#   -p PACKAGE   with --lib or --test NAME: builds only that package and its dependencies
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
settings=$("$top/deploy/cargo-env.sh")
eval "$settings"
unset CARGO_INCREMENTAL
ours=(opt-level=1 codegen-units=16 debug-assertions=true)
if [ "$1" = --dev ]; then
    ours=(opt-level=0 codegen-units=256 debug=0 debug-assertions=true incremental=true)
    # Unoptimised futures need more stack.
    export RUST_MIN_STACK=${RUST_MIN_STACK:-16777216}
    shift
else
    export RUSTC_WORKSPACE_WRAPPER=$top/tests/rustc.sh
fi
command=$1
shift
packages=(--workspace)
if [ "${1:-}" = -p ]; then
    # With the binary's package selected too, dependencies keep the features that they were built with.
    packages=(-p "$2" -p postino)
    shift 2
fi
profile=()
while read -r name; do
    for setting in "${ours[@]}"; do
        profile+=(--config "profile.release.package.$name.$setting")
    done
done < <(sed -n 's/^name = "\(postino[a-z0-9-]*\)"$/\1/p' "$top/Cargo.lock")
# The end-to-end tests mostly wait, and admin commands are short.
for name in postino-tests postino-admin postino-command postino-transfer; do
    profile+=(--config "profile.release.package.$name.opt-level=0")
done
exec cargo "$command" "${profile[@]}" --release --locked "${packages[@]}" --manifest-path "$top/Cargo.toml" "$@"
