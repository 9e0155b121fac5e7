#!/usr/bin/env bash
# rustdoc with JSON output in $POSTINO_API_CRATES, for tests/api.sh. The format is unstable and needs
# RUSTC_BOOTSTRAP. Only rustdoc gets that variable: build scripts watch it, so setting it for cargo would
# recompile most dependencies.
set -euo pipefail
crate='' out='' previous=''
for argument; do
    case $previous in
        --crate-name) crate=$argument ;;
        -o) out=$argument ;;
    esac
    previous=$argument
done
[ -n "$crate" ] || exec rustdoc "$@"
# The end-to-end tests are not part of a release.
[ "$crate" != postino_tests ] || exit 0
RUSTC_BOOTSTRAP=1 rustdoc "$@" -Z unstable-options --output-format json \
    --document-private-items --document-hidden-items --cap-lints allow
mv "$out/$crate.json" "$POSTINO_API_CRATES/"
# Without this file, cargo documents an unchanged crate again.
mkdir -p "$out/$crate"
touch "$out/$crate/index.html"
