#!/usr/bin/env bash
# rustdoc for the doc tests of tests/run.sh. To find a crate's examples, rustdoc expands all its code. This skips a crate
# that can have none: it has no generated code, no doc attribute, and no fenced or indented block in a doc comment.
examples='//[/!](.*(```|~~~)|[ >]* {4})|^\s*/\*[*!]|\bdoc *= '
if [[ " $* " == *" --test "* && -z ${OUT_DIR:-} ]]; then
    grep -rqE --include='*.rs' "$examples" "$CARGO_MANIFEST_DIR"
    [ $? -ne 1 ] || exit 0
fi
exec rustdoc "$@"
