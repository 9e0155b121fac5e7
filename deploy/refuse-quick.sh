#!/usr/bin/env bash
# Fails if a binary is the demo's quick build, which is not for packages, images or benchmarks.
# usage: refuse-quick.sh BINARY
set -euo pipefail
if [[ $("$1" --version 2>/dev/null) == *"quick build"* ]]; then
    echo "$1 is a quick build; deploy/build.sh builds the optimised binary" >&2
    exit 1
fi
