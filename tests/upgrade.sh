#!/usr/bin/env bash
# Stores of an older build and of this one side by side, rolled from the one to the other under load:
# tests/tests/upgrade.rs, where otherwise this build stands in for the older one.
# usage: upgrade.sh [COMMIT]      the older build; left out, the newest that knows fewer feature levels, or
#                               the first whose data can be opened
# It is built in ~/.cache/postino-older, and kept there until another one is wanted.
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
levels=services/store/state/src/levels.rs
place=${HOME:-/tmp}/.cache/postino-older
[ $# -le 1 ] || { sed -n '4,5s/^# //p' "$0" >&2; exit 2; }

highest() { sed -n 's/^const HIGHEST: u32 = \([0-9]*\);$/\1/p'; }

# The first build whose data this one opens: until 0.1.0 is released, formats change without a way over.
first=33b51df

# The newest commit whose highest feature level is lower than that of the files here, or the first.
older() {
    local now commit level
    now=$(highest <"$top/$levels")
    for commit in $(git -C "$top" rev-list --first-parent "$first..HEAD"); do
        # Before the store was split into crates, the file had another place.
        level=$({ git -C "$top" show "$commit:$levels" 2>/dev/null ||
            git -C "$top" show "$commit:services/store/src/levels.rs"; } | highest)
        [ "$level" -ge "$now" ] || { echo "$commit"; return; }
    done
    echo "$first"
}

commit=${1:-}
[ -n "$commit" ] || commit=$(older)
commit=$(git -C "$top" rev-parse --verify "$commit^{commit}")
git -C "$top" log -1 --format='the older build: %h %s' "$commit"
"$top/deploy/packages.sh" build

build=$place/postino-$commit
if [ ! -x "$build" ]; then
    tree=$place/tree
    if ! { [ -e "$tree/.git" ] && git -C "$tree" checkout -q --force --detach "$commit"; }; then
        # There is none yet, or it belongs to another clone.
        rm -rf "$tree"
        git -C "$top" worktree add --force --detach "$tree" "$commit"
    fi
    # They build the tree that they lie in, which may be older than they are.
    cp "$top/tests/cargo.sh" "$tree/tests/"
    cp "$top/deploy/cargo-env.sh" "$tree/deploy/"
    "$tree/tests/cargo.sh" build --bin postino
    settings=$("$top/deploy/cargo-env.sh")
    eval "$settings"
    rm -f "$place"/postino-*
    # In one step: what is there is whole.
    cp "$CARGO_TARGET_DIR/release/postino" "$place/partial"
    mv "$place/partial" "$build"
fi

# The same target folder: this puts today's binary back in its place there.
"$top/tests/cargo.sh" build --bin postino
export POSTINO_OLDER_BUILD=$build
exec "$top/tests/cargo.sh" test --test upgrade -- --nocapture
