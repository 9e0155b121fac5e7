#!/usr/bin/env bash
# Runs cargo-semver-checks: fails if a library crate breaks a program written against a release. A higher
# version permits no break. It also fails on a visible item that the latest release lacks. Needs the git history. Not in CI.
# usage: api.sh [--new COMMIT] [RELEASE…]
#   RELEASE        a commit; default: all in tests/api/releases
#   --new COMMIT   checks that commit instead of the work tree
# cargo-semver-checks and the rustdoc JSON of commits are kept in $POSTINO_API (~/.cache/postino-api).
# If ROCKSDB_LIB_DIR and CARGO_TARGET_DIR are set, the script uses them. An interrupted run resumes.
set -euo pipefail
usage() { sed -n '4,6s/^# //p' "$0" >&2; exit 2; }
top=$(cd "$(dirname "$0")/.." && pwd)
cache=$(realpath -m -- "${POSTINO_API:-${HOME:-/tmp}/.cache/postino-api}")
resolve() { git -C "$top" rev-parse --verify --quiet "$1^{commit}" || { echo "$1 is not a commit" >&2; exit 2; }; }

new=work
if [ "${1:-}" = --new ]; then
    [ $# -ge 2 ] || usage
    new=$(resolve "$2")
    shift 2
fi
if [ $# -eq 0 ]; then
    mapfile -t all < <(cut -d ' ' -f 2 "$top/tests/api/releases")
    set -- "${all[@]}"
fi
releases=()
for release; do
    [[ $release != -* ]] || usage
    releases+=("$(resolve "$release")")
done

"$top/deploy/packages.sh" api
# Each version reads only the rustdoc JSON of a few Rust releases.
version=0.52.0
tool=$cache/cargo-semver-checks-$version
if [ ! -x "$tool/bin/cargo-semver-checks" ]; then
    cargo install --debug --locked --config 'profile.dev.package."*".opt-level=0' --config profile.dev.debug=false \
        --target-dir "$tool/target" --root "$tool" "cargo-semver-checks@$version"
    rm -rf "$tool/target"
fi

if [ -z "${ROCKSDB_LIB_DIR:-}" ] || [ -z "${CARGO_TARGET_DIR:-}" ]; then
    settings=$("$top/deploy/cargo-env.sh")
    eval "$settings"
fi
json=$cache/json-$({ rustdoc --version; cat "$top/tests/api/merge.py"; } | cksum | cut -d ' ' -f 1)
mkdir -p "$json"

# sources SOURCE: prints a tar archive of a commit, or of the work tree.
sources() {
    if [ "$1" = work ]; then
        git -C "$top" ls-files -z --cached --others --exclude-standard |
            tar --create --directory "$top" --ignore-failed-read --null --files-from -
    else
        git -C "$top" archive "$1"
    fi
}

# document SOURCE: writes the rustdoc JSON of its library crates, merged into one, to $json/SOURCE.json.
document() {
    local id=${1:0:12} tree crates name files=()
    if [ "$1" = work ]; then
        id=work$(cksum <<<"$top" | cut -d ' ' -f 1)
    elif [ -e "$json/$1.json" ]; then
        return
    fi
    tree=$cache/tree-$id
    rm -rf "$tree"
    mkdir "$tree"
    sources "$1" | tar --extract --directory "$tree"
    # With a version of their own, cargo cannot mistake these crates for those of another tree.
    sed -i -e "s/^version = \".*\"\$/version = \"0.0.0-x$id\"/" -e '/^\[profile/,$d' "$tree/Cargo.toml"
    # With the same profile, the trees share the dependencies that they have in common.
    sed -n '/^\[profile/,$p' "$top/Cargo.toml" >>"$tree/Cargo.toml"
    # The front end has no Rust API. With an empty lock file, the build script does not bundle it.
    truncate --no-create --size 0 "$tree/services/web/ui/package-lock.json"
    touch --no-create --date @1 "$tree/services/web/ui/package-lock.json"

    crates=$CARGO_TARGET_DIR/doc/api-$id
    mkdir -p "$crates"
    POSTINO_REQUIRE_UI='' POSTINO_API_CRATES=$crates RUSTDOC=$top/tests/api/rustdoc.sh \
        cargo doc --release --workspace --lib --no-deps --manifest-path "$tree/Cargo.toml"
    # The directory may also have crates that the work tree no longer has.
    while read -r name; do
        name=$crates/${name//-/_}.json
        [ ! -e "$name" ] || files+=("$name")
    done < <(sed -n 's/^name = "\(postino.*\)"$/\1/p' "$tree/Cargo.lock")
    python3 "$top/tests/api/merge.py" "${files[@]}" >"$json/partial"
    mv "$json/partial" "$json/$1.json"
    rm -rf "$tree"
}

for source in "${releases[@]}" "$new"; do
    document "$source"
done
read -r _ latest <"$top/tests/releases/latest"
status=0
for release in "${releases[@]}"; do
    echo "== ${new:0:8} against ${release:0:8}"
    "$tool/bin/cargo-semver-checks" semver-checks --release-type minor \
        --baseline-rustdoc "$json/$release.json" --current-rustdoc "$json/$new.json" || status=1
    if [ "$release" = "$latest" ]; then
        python3 -B "$top/tests/api/additions.py" "$json/$release.json" "$json/$new.json" || status=1
    fi
done
exit "$status"
