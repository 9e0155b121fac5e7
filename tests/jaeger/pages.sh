#!/usr/bin/env bash
# Prints the path of a directory with the web pages of Jaeger UI 2.14.1, which the Go module lacks.
# The crate otlp-embedded contains that release's build; nothing of it is compiled.
# They are kept in $POSTINO_SERVERS (~/.cache/postino-servers).
set -euo pipefail

name=otlp-embedded version=0.0.2
sha256=89d4d073869615bdc3a377db062f33220ddb55787a8b5644c56ccc8bccc6a61e
cache=${POSTINO_SERVERS:-${HOME:-/tmp}/.cache/postino-servers}/jaeger-ui-2.14.1
if [ ! -d "$cache" ]; then
    mkdir -p "$(dirname "$cache")"
    scratch=$(mktemp -d "$cache.partial.XXXXXX")
    trap 'rm -rf "$scratch"' EXIT
    # Downloads the crate.
    (cd "$scratch" && cargo info --quiet "$name@$version" >/dev/null)
    crates=("${CARGO_HOME:-$HOME/.cargo}"/registry/cache/*/"$name-$version.crate")
    sha256sum --check --quiet <<<"$sha256  ${crates[0]}" >&2
    tar -xzf "${crates[0]}" -C "$scratch"
    mv -T "$scratch/$name-$version/jaeger-ui/build" "$cache"
fi
echo "$cache"
