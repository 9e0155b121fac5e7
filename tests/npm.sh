#!/usr/bin/env bash
# Installs the npm packages of each project, unless they are those of its lock file.
# usage: npm.sh DIRECTORY…
set -euo pipefail
for project in "$@"; do
    # By content, since deploy/cargo-env.sh can touch every file.
    cmp -s "$project/package-lock.json" "$project/node_modules/installed-lock.json" ||
        (cd "$project" && npm ci --ignore-scripts && cp package-lock.json node_modules/installed-lock.json)
done
