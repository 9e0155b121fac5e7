#!/usr/bin/env bash
# Runs cargo-semver-checks: fails if a library crate breaks a program written against a release. A higher
# version number permits no break. Needs the git history. Not part of CI.
# usage: api.sh [COMMIT]      the release; default: tests/releases/latest
# cargo-semver-checks and the release's rustdoc JSON are kept in $POSTINO_API (~/.cache/postino-api).
# If ROCKSDB_LIB_DIR and CARGO_TARGET_DIR are set, the script uses them, with the cargo profile $POSTINO_PROFILE
# (release).
set -euo pipefail
[ $# -le 1 ] || { sed -n '4s/^# //p' "$0" >&2; exit 2; }
top=$(cd "$(dirname "$0")/.." && pwd)
cache=$(realpath -m -- "${POSTINO_API:-${HOME:-/tmp}/.cache/postino-api}")
read -r _ released <"$top/tests/releases/latest"
commit=$(git -C "$top" rev-parse --verify "${1:-$released}^{commit}")

"$top/deploy/packages.sh" api
# Each version reads only the rustdoc JSON of a few Rust releases.
version=0.51.0
tool=$cache/cargo-semver-checks-$version
[ -x "$tool/bin/cargo-semver-checks" ] ||
    env -u CARGO_TARGET_DIR cargo install --debug --locked --config 'profile.dev.package."*".opt-level=0' \
        --root "$tool" "cargo-semver-checks@$version"

if [ -z "${ROCKSDB_LIB_DIR:-}" ] || [ -z "${CARGO_TARGET_DIR:-}" ]; then
    settings=$("$top/deploy/cargo-env.sh")
    eval "$settings"
fi
scratch=$(mktemp -d "$cache/partial.XXXXXX")
trap 'rm -rf "$scratch"' EXIT

# document TREE DIRECTORY [FLAG…]: writes the rustdoc JSON of the library crates in TREE to DIRECTORY.
document() {
    rm -f "$CARGO_TARGET_DIR"/doc/postino*.json
    RUSTDOC=$top/tests/api/rustdoc.sh cargo doc --workspace --lib --no-deps \
        --profile "${POSTINO_PROFILE:-release}" --manifest-path "$1/Cargo.toml" "${@:3}"
    mkdir "$2"
    mv "$CARGO_TARGET_DIR"/doc/postino*.json "$2"
    rm "$2/postino_tests.json"
}

baseline=$cache/$commit-$(rustdoc --version | cksum | cut -d ' ' -f 1)
if [ ! -d "$baseline" ]; then
    mkdir "$scratch/tree"
    # New modification times and another version: cargo must not mistake these crates for those of another tree.
    git -C "$top" archive "$commit" | tar -x --touch -C "$scratch/tree"
    sed -i 's/^version = ".*"$/version = "0.0.0"/' "$scratch/tree/Cargo.toml"
    document "$scratch/tree" "$scratch/baseline"
    mv -T "$scratch/baseline" "$baseline"
fi
document "$top" "$scratch/current" --locked

python3 "$top/tests/api/merge.py" "$baseline" >"$scratch/baseline.json"
python3 "$top/tests/api/merge.py" "$scratch/current" >"$scratch/current.json"
"$tool/bin/cargo-semver-checks" semver-checks --release-type minor \
    --baseline-rustdoc "$scratch/baseline.json" --current-rustdoc "$scratch/current.json"
