#!/usr/bin/env bash
# Builds Postino as it is published, with profile-guided optimisation and ThinLTO, and prints the path of the binary.
# It compiles our crates twice, and runs tests/bench/training.py in between.
# rustc warns of functions whose profile no longer matches; they are optimised without it.
# It needs the llvm-profdata of rustc's LLVM version: $LLVM_PROFDATA, or else rustup's component llvm-tools.
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
"$top/deploy/packages.sh" release >&2
settings=$("$top/deploy/cargo-env.sh")
eval "$settings"
POSTINO_LLVM=$(dirname "$(rustc --print target-libdir)")/bin
merge=${LLVM_PROFDATA:-$POSTINO_LLVM/llvm-profdata}
[ -x "$merge" ] || rustup component add llvm-tools >&2
POSTINO_PROFILE=$(mktemp -d)
trap 'rm -rf "$POSTINO_PROFILE"' EXIT
export POSTINO_LLVM POSTINO_PROFILE RUSTC_WORKSPACE_WRAPPER=$top/deploy/optimise-rustc.sh

# cargo cannot tell the two builds apart. It must not: symbols would get other names, and the profile would not match.
build() {
    cargo clean --release --workspace --manifest-path "$top/Cargo.toml" >&2
    "$top/deploy/build.sh"
}
built=$(build)
PYTHONPATH=$top/tests/chart python3 -B "$top/tests/bench/training.py" "$(dirname "$built")" >&2
"$merge" merge --output "$POSTINO_PROFILE/merged" "$POSTINO_PROFILE"/*.profraw
build
