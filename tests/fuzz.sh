#!/usr/bin/env bash
# Runs the fuzz targets in tests/fuzz/fuzz_targets, one at a time. CI runs only --check.
# usage: fuzz.sh [--seconds N] [TARGET…]     each target for N seconds (300); all targets by default
#        fuzz.sh --replay TARGET FILE        runs one saved input
#        fuzz.sh --check                     type-checks the targets against the workspace's build
# cargo-fuzz, the build, the corpus, logs and failing inputs are kept in $POSTINO_FUZZ (~/.cache/postino-fuzz).
set -euo pipefail
usage() { sed -n '3,5s/^# //p' "$0" >&2; exit 2; }
top=$(cd "$(dirname "$0")/.." && pwd)

seconds=300 replay=
case ${1:-} in
    --check)
        [ $# -eq 1 ] || usage
        exec "$top/tests/fuzz/check.sh"
        ;;
    --seconds)
        [[ ${2:-} =~ ^[1-9][0-9]*$ ]] || usage
        seconds=$2
        shift 2
        ;;
    --replay)
        [ $# -eq 3 ] || usage
        replay=$(realpath -e -- "$3")
        set -- "$2"
        ;;
esac
mapfile -t known < <(basename -s .rs "$top"/tests/fuzz/fuzz_targets/*.rs)
[ $# -gt 0 ] || set -- "${known[@]}"
for target in "$@"; do
    [ -e "$top/tests/fuzz/fuzz_targets/$target.rs" ] || { echo "the targets are: ${known[*]}" >&2; usage; }
done

cache=$(realpath -m -- "${POSTINO_FUZZ:-${HOME:-/tmp}/.cache/postino-fuzz}")
cd "$top"
deploy/packages.sh fuzz
version=0.13.2
tool=$cache/cargo-fuzz-$version
unset CARGO_TARGET_DIR
[ -x "$tool/bin/cargo-fuzz" ] || cargo install --debug --locked --root "$tool" "cargo-fuzz@$version"
python3 tests/fuzz/seed.py "$cache/corpus"
programs=$cache/target/$(rustc --print host-tuple)/release

status=0
for target in "$@"; do
    # Sanitizers need a nightly toolchain. Debug assertions and overflow checks are on.
    "$tool/bin/cargo-fuzz" build --sanitizer none --fuzz-dir tests/fuzz --target-dir "$cache/target" "$target"
    [ -z "$replay" ] || exec "$programs/$target" "$replay"
    mkdir -p "$cache/failures"
    log=$cache/$target.log
    if "$programs/$target" -max_total_time="$seconds" -max_len=4096 -timeout=10 -print_final_stats=1 \
        -artifact_prefix="$cache/failures/$target-" "$cache/corpus/$target" >"$log" 2>&1; then
        echo "$target: ok, $(sed -n 's/^stat::number_of_executed_units: *//p' "$log") executions"
    else
        status=1
        echo "$target: FAILED, see $log"
        grep -aE -A 1 'panicked at|ERROR: libFuzzer|Test unit written' "$log" | cut -c 1-200 || true
    fi
done
exit "$status"
