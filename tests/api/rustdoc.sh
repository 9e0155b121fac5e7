#!/usr/bin/env bash
# rustdoc with JSON output, for tests/api.sh. The format is unstable and needs RUSTC_BOOTSTRAP. Only rustdoc gets
# that variable: build scripts watch it, so setting it for cargo would recompile most dependencies.
RUSTC_BOOTSTRAP=1 exec rustdoc "$@" -Z unstable-options --output-format json \
    --document-private-items --document-hidden-items --cap-lints allow
