#!/usr/bin/env bash
# Everything that CI checks. A failure does not end the run, unless it is one of installing or compiling. The
# output ends with the cause of each failure, the seconds of each stage, and the totals.
# usage: run.sh [--quick]      --quick skips the slow end-to-end tests and the browser tests
# The closing line adds up nextest's summary and the "test result:" lines of the other stages. To skip
# a test, use #[ignore = "reason"] in Rust and unittest's skips in Python. A test that returns early counts as
# passed, so a Rust test must fail when a program or privilege that it needs is missing.
# shellcheck disable=SC2317 # stage and start call the functions
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1

quick=
case ${1:-} in
    --quick) quick=yes ;;
    '') ;;
    *) echo "usage: run.sh [--quick]" >&2; exit 2 ;;
esac

export CARGO_TERM_COLOR=never
# shellcheck source=tests/stages.sh
. tests/stages.sh

packages() {
    deploy/packages.sh test && deploy/packages.sh lint && { [ -n "$quick" ] || deploy/packages.sh browser; }
}
setup() {
    deploy/packages.sh compile || return
    # The tests' packages install beside the build, unless sudo may have to ask for a password.
    [ "$(id -u)" -eq 0 ] || packages
}
# build FLAG…: compiles all that it can.
build() {
    tests/cargo.sh build --keep-going "$@"
}
# Fails on a warning of rustc or clippy, which cargo repeats from the build.
warnings() {
    build --all-targets 2>&1 | tee "$log/warnings.cargo" &&
        ! grep -qE '^warning: .* generated [0-9]+ warning' "$log/warnings.cargo"
}
# Runs the Rust tests. nextest counts those outside the filter as skipped.
pool() {
    local servers=${POSTINO_SERVERS:-${HOME:-/tmp}/.cache/postino-servers} filter='all()'
    local e2e='package(postino-tests) & kind(test)'
    [ -z "$quick" ] || filter+=" - ($e2e - binary(quick) & test(/./))"
    # deploy/packages.sh installs these servers only where there is a micromamba.
    [ -d "$servers/jaeger" ] || filter+=" - ($e2e & binary(jaeger) & test(/./))"
    [ -d "$servers/seaweedfs" ] || filter+=" - ($e2e & test(bucket))"
    tests/cargo.sh nextest run --tests --no-output-indent --filterset "$filter"
}

prepare() {
    stage fmt cargo fmt --all --check
    stage packages packages || return
    stage lint tests/lint.sh || true
}
# These use the libraries of the build.
other_checks() {
    stage fuzz tests/fuzz.sh --check
    stage doc tests/cargo.sh test --doc --no-fail-fast
}

stage setup setup || close
start prepare prepare
# With tests among the targets, the binary has the features of the second build, which then does not replace it.
stage rocksdb deploy/cargo-env.sh --tests && stage build build --bins --test={quick,parallel,heavy}
built=$?
finish prepare || close
((built == 0)) || close

# Tests have timeouts, so only work without any fills the cores beside them, with the lowest priority.
start build-tests behind stage build-tests build --all-targets
# It ends the servers and browsers that a stage leaves behind, and their CPU time counts as the stage's.
reaper=${CARGO_TARGET_DIR:-${HOME:-/tmp}/.cache/postino-target}/debug/reaper
start chart stage chart "$reaper" tests/chart.sh
[ -n "$quick" ] || stage web "$reaper" tests/web.sh
finish chart
finish build-tests || close
stage warnings warnings
start other-checks behind other_checks
stage pool pool
finish other-checks
close
