#!/usr/bin/env bash
# The compiler for our own crates in tests/cargo.sh. cargo passes rustc's path, then its arguments.
# - It is clippy, which lints while it compiles. A separate run would check every crate and dependency again.
# - A test program contains its crate a second time and runs once, so it is not optimised. The exceptions run
#   simulations and property tests.
if [[ " $* " == *" --test "* ]]; then
    case $CARGO_PKG_NAME in
        postino-store-raft | postino-store-state) ;;
        *) set -- "$@" -C opt-level=0 ;;
    esac
fi
exec clippy-driver "$@"
