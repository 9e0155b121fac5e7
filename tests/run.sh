#!/usr/bin/env bash
# Everything that CI checks. A failure does not end the run, unless it is one of installing or compiling. The
# output ends with the cause of each failure, the costliest tests, the seconds of each stage, and the totals.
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

# CPU seconds on slow cores, from empty caches and in a later run; more for compiling RocksDB and nextest; less for --quick.
COLD=8500 WARM=4200 WITHOUT_MICROMAMBA=1100 QUICK_SAVES=2400
# Tests wait for servers and browsers, so further cores save little time.
USEFUL_CORES=4

# Tests run servers from /usr/sbin, and give clients text in UTF-8.
export CARGO_TERM_COLOR=never PATH=$PATH:/usr/sbin:/sbin LANG=C.UTF-8
unset LANGUAGE "${!LC_@}"
target=$(realpath -m "${CARGO_TARGET_DIR:-${HOME:-/tmp}/.cache/postino-target}")
export POSTINO_TEST_TIMES=$target/test-times.txt
mkdir -p "$target" && : >"$POSTINO_TEST_TIMES" || exit 1
# shellcheck source=tests/stages.sh
. tests/stages.sh

estimate() {
    local seconds=$WARM caches=warm cores minutes
    if [ ! -x "$target/debug/reaper" ]; then
        seconds=$COLD caches=empty
        command -v micromamba >/dev/null || ((seconds += WITHOUT_MICROMAMBA))
    fi
    [ -z "$quick" ] || ((seconds -= QUICK_SAVES))
    cores=$(nproc)
    minutes=$((seconds / (cores < USEFUL_CORES ? cores : USEFUL_CORES) / 60 + 1))
    echo "This takes about $minutes minutes, with $caches caches on $cores cores."
    report_progress "$minutes" 60
}

# Fails unless the machine has what no script here installs.
prerequisites() {
    deploy/check-rust.sh || return
    if ! { cargo clippy --version && cargo fmt --version; } >/dev/null 2>&1; then
        echo "error: the tests need clippy and rustfmt: rustup component add clippy rustfmt"
    elif ! command -v apt-get >/dev/null; then
        echo "error: the tests install packages of Debian 12, and there is no apt-get"
    else
        [[ -n $quick || $(id -u) -eq 0 ]] || echo "warning: tests that mount disks or create networks will fail without root"
        return 0
    fi
    return 1
}
packages() {
    deploy/packages.sh test && deploy/packages.sh lint && { [ -n "$quick" ] || deploy/packages.sh browser; }
}
setup() {
    prerequisites && deploy/packages.sh compile || return
    # The tests' packages install beside the build, unless sudo may have to ask for a password.
    [ "$(id -u)" -eq 0 ] || packages
}
# The programs that come from PyPI and npm.
tools() {
    tests/chart.sh --install && { [ -n "$quick" ] || tests/web.sh --install; }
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
    # Otherwise nextest starts itself again for each test, which only makes Ctrl-Z safer.
    NEXTEST_DOUBLE_SPAWN=0 tests/cargo.sh nextest run --profile timed --tests --no-output-indent --filterset "$filter"
}

prepare() {
    stage fmt cargo fmt --all --check
    stage packages packages && stage tools tools
}
compile() {
    # With tests among the targets, the binary has the features of the second build, which then does not replace it.
    stage rocksdb deploy/cargo-env.sh --tests && stage build build --bins --test={quick,parallel,heavy}
}
# These use the libraries of the build.
other_checks() {
    stage fuzz tests/fuzz.sh --check
    stage doc env RUSTDOC="$PWD/tests/rustdoc.sh" tests/cargo.sh test --doc --no-fail-fast
}

plan=(setup fmt packages tools lint rocksdb build)
[ -n "$quick" ] || plan+=(web)
plan+=(chart build-tests warnings pool fuzz doc)
estimate
stage setup setup || close
start compile compile
# A failed installation ends the run at once, and the build with it.
prepare || close
stage lint tests/lint.sh
finish compile || close

# Tests have timeouts, so only work without any fills the cores beside them, with the lowest priority.
start build-tests behind stage build-tests build --all-targets
# It ends the servers and browsers that a stage leaves behind, and their CPU time counts as the stage's.
reaper=$target/debug/reaper
start chart stage chart "$reaper" tests/chart.sh
[ -n "$quick" ] || stage web "$reaper" tests/web.sh
finish chart
finish build-tests || close
stage warnings warnings
start other-checks behind other_checks
stage pool pool
finish other-checks
close
