#!/usr/bin/env bash
# Type-checks the fuzz targets; "tests/fuzz.sh --check" runs it.
#
# The fuzz package is its own workspace, where dependencies have other features, so "cargo check" would compile them
# all again. This script gives rustc the libraries that the tests' build has compiled. Only libfuzzer-sys is new.
set -euo pipefail
cd "$(dirname "$0")/../.."
deploy/packages.sh fuzz
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

json=--message-format=json-render-diagnostics
manifest=(--manifest-path tests/fuzz/Cargo.toml)
# With a test among the targets, our crates have the features of tests/run.sh, and its binary is not replaced.
tests/cargo.sh build --bins --test=quick "$json" >"$scratch/artifacts"
# The variable names a libFuzzer to link, so the build script does not compile one. Nothing is linked here.
CUSTOM_LIBFUZZER_PATH=/unused/libfuzzer.a cargo check "${manifest[@]}" --package libfuzzer-sys "$json" \
    --target-dir "$scratch/target" >>"$scratch/artifacts"
package=$(cargo metadata "${manifest[@]}" --no-deps --format-version 1 | jq '.packages[0]')

flags=(--edition "$(jq -r .edition <<<"$package")" --emit metadata --out-dir "$scratch" --deny warnings)
while read -r name; do
    # A crate that build scripts use too is compiled twice. Our crates link the optimised build.
    file=$(jq -ser --arg name "$name" 'map(select(.reason == "compiler-artifact" and .target.name == $name))
        | max_by(.profile.opt_level, (.features | length)).filenames[0]' "$scratch/artifacts") ||
        { echo "the workspace does not build $name, which the fuzz targets need" >&2; exit 1; }
    flags+=(--extern "$name=$file")
done < <(jq -r '.dependencies[].name | gsub("-"; "_")' <<<"$package")
while read -r directory; do
    flags+=(-L "dependency=$directory")
done < <(jq -r '.filenames[]? | select(test("\\.(rlib|rmeta|so)$")) | sub("/[^/]*$"; "")' "$scratch/artifacts" | sort -u)

rustc "${flags[@]}" --crate-type lib --crate-name postino_fuzz tests/fuzz/src/lib.rs
for file in tests/fuzz/fuzz_targets/*.rs; do
    rustc "${flags[@]}" --extern "postino_fuzz=$scratch/libpostino_fuzz.rmeta" "$file"
    echo "$file: ok"
done
