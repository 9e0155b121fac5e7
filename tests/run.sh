#!/usr/bin/env bash
# Everything that CI checks, stage by stage; stops at the first stage that fails.
# usage: run.sh [--quick]      --quick skips the slow end-to-end tests and the browser tests
# The closing line adds up the "test result:" lines of all stages; "ignored" there is "skipped" here. To skip
# a test, use #[ignore = "reason"] in Rust and unittest's skips in Python. A test that returns early counts as
# passed, so a Rust test must fail when a program or privilege that it needs is missing.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1

quick=
case ${1:-} in
    --quick) quick=yes ;;
    '') ;;
    *) echo "usage: run.sh [--quick]" >&2; exit 2 ;;
esac

export CARGO_TERM_COLOR=never

log=$(mktemp -d)
declare -A background
trap 'kill -- "${background[@]/#/-}" 2>/dev/null; rm -rf "$log"' EXIT
passed=0
failed=0
skipped=0
times=()

# Adds up what the test runners of a stage said, and prints the closing line.
count() {
    local result
    while read -r result; do
        passed=$((passed + $(sed -E 's/.* ([0-9]+) passed.*/\1/' <<<"$result")))
        failed=$((failed + $(sed -E 's/.* ([0-9]+) failed.*/\1/' <<<"$result")))
        skipped=$((skipped + $(sed -E 's/.* ([0-9]+) ignored.*/\1/' <<<"$result")))
    done < <(grep -aE '^test result: ' "$1")
}
close() {
    printf '\nseconds by stage:\n'
    printf '  %s\n' "${times[@]}"
    echo
    echo "$passed passed, $failed failed, $skipped skipped"
}
# stage NAME COMMAND…: prints the stage's seconds; ends the run if it fails.
stage() {
    local name=$1 start status
    shift
    echo "== $name"
    start=${since:-$SECONDS}
    "$@" 2>&1 | tee "$log/$name"
    status=${PIPESTATUS[0]}
    times+=("$name $((SECONDS - start))")
    count "$log/$name"
    if [ "$status" -ne 0 ]; then
        [ "$failed" -gt 0 ] || failed=1
        echo
        echo "FAILED: $name (exit $status): $*"
        grep -aE '^(error|test .* FAILED|---- |failures:)' "$log/$name" | sort -u | head -40
        # The causes come before the logs of the servers, and CI shows only the end of the output.
        grep -aE -A 6 '^(thread .* panicked at |Error: )' "$log/$name" | cut -c 1-500 | head -60
        close
        exit 1
    fi
    echo "== $name: $((SECONDS - start)) s"
}

# start NAME COMMAND…: begins a stage in the background, in its own process group.
start() {
    set -m
    "${@:2}" >"$log/$1.out" 2>&1 </dev/null &
    background[$1]=$!
    set +m
}
# finish NAME: waits for that stage and reports it. Its seconds are those of the wait.
finish() {
    local began=$SECONDS status
    wait "${background[$1]}"
    status=$?
    unset "background[$1]"
    since=$began stage "$1" replay "$1" "$status"
}
replay() {
    cat "$log/$1.out"
    return "$2"
}

packages() {
    deploy/packages.sh test && deploy/packages.sh lint && { [ -n "$quick" ] || deploy/packages.sh browser; }
}
lint() {
    packages && tests/lint.sh
}
# build FLAG…: compiles, and fails on a warning of rustc or clippy. cargo repeats those of earlier builds.
build() {
    tests/cargo.sh build "$@" 2>&1 | tee "$log/warnings" &&
        ! grep -E '^warning: .* generated [0-9]+ warning' "$log/warnings"
}
# What the end-to-end tests do not need. It takes only the CPU time that they leave.
other_builds() {
    renice -n 19 -p "$BASHPID" >/dev/null
    build --all-targets && tests/fuzz.sh --check && tests/cargo.sh test --doc
}
# e2e PROGRAM ARGUMENT…: runs an end-to-end program without cargo, which would wait for the other builds.
e2e() {
    local program
    program=$(jq -ser --arg name "$1" 'map(select(.target.name == $name and .profile.test))[0].executable' \
        "$log/programs") && cd tests && "$program" "${@:2}"
}
# skip PROGRAM [FILTER]: reports the tests of an end-to-end program as skipped.
skip() {
    local list
    list=$(e2e "$@" --list) || return
    echo "test result: ok. 0 passed; 0 failed; $(grep -c ': test$' <<<"$list") ignored"
}
# Runs an end-to-end program without the tests that need SeaweedFS. Those have "bucket" in their paths.
e2e_without_bucket() {
    skip "$1" bucket && e2e "$@" --skip bucket
}
# The names of the integration tests of all packages in these directories, at any depth.
targets() {
    local manifest file
    while read -r manifest; do
        for file in "${manifest%/*}"/tests/{*.rs,*/main.rs}; do
            [ ! -e "$file" ] || basename "${file%/main.rs}" .rs
        done
    done < <(find "$@" -name node_modules -prune -o -name Cargo.toml -print) | sort -u
}

# The end-to-end programs, and how many tests of each run at a time.
programs=(quick parallel heavy jaeger)
declare -A threads=([quick]=4 [parallel]=6 [heavy]=2 [jaeger]=1)
[ "$(targets tests/Cargo.toml)" = "$(printf '%s\n' "${programs[@]}" | sort)" ] ||
    { echo "tests/tests has other programs than run.sh runs" >&2; exit 1; }
# Tests are selected by --test. Packages are never selected by -p or --exclude: that would change the features
# of dependencies, and compile them once more.
mapfile -t unit < <(targets proto services)

stage fmt cargo fmt --all --check
# The tests' packages install beside the build, unless sudo may have to ask for a password.
if [ "$(id -u)" -eq 0 ]; then stage setup deploy/packages.sh build; else stage setup packages; fi
start lint lint
# RocksDB, where it was never compiled.
stage rocksdb deploy/cargo-env.sh
stage build build --bins "${programs[@]/#/--test=}"
finish lint
tests/cargo.sh build --bins "${programs[@]/#/--test=}" --message-format=json >"$log/programs" || exit 1
start builds other_builds
# deploy/packages.sh installs Jaeger and SeaweedFS only where there is a micromamba.
servers=${POSTINO_SERVERS:-${HOME:-/tmp}/.cache/postino-servers}
for name in "${programs[@]}"; do
    if [[ -n $quick && $name != quick ]] || [[ $name == jaeger && ! -d $servers/jaeger ]]; then
        stage "e2e-$name" skip "$name"
    elif [ ! -d "$servers/seaweedfs" ]; then
        stage "e2e-$name" e2e_without_bucket "$name" --test-threads="${threads[$name]}"
    else
        stage "e2e-$name" e2e "$name" --test-threads="${threads[$name]}"
    fi
done
start chart tests/chart.sh
[ -n "$quick" ] || stage web tests/web.sh
finish chart
finish builds
stage unit tests/cargo.sh test --no-fail-fast --lib --bins "${unit[@]/#/--test=}"
close
