#!/usr/bin/env bash
# Fails, with instructions, unless Rust is at least as new as Cargo.toml requires.
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
wanted=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' "$top/Cargo.toml")
found=$(cargo --version >/dev/null 2>&1 && rustc --version 2>/dev/null | cut -d ' ' -f 2) || found=
if ! printf '%s\n' "$wanted" "$found" | sort --check=quiet --version-sort; then
    cat >&2 <<EOF
Rust $wanted or newer is needed; found: ${found:-none}. Debian's own packages are older. To get it:
    curl --proto '=https' --tlsv1.2 -sSf https://sh.rustup.rs | sh      and then, in a new shell,
    rustup update stable && rustup default stable
EOF
    exit 1
fi
