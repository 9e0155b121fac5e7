# Runs tests/run.sh. The release workflow calls it before it publishes.
name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      # The tests install Debian 12 packages. They mount file systems and create network namespaces.
      image: docker.io/library/rust:1.95-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false

      - name: Install rustfmt and clippy
        run: rustup component add rustfmt clippy

      # Without micromamba, the tests that need SeaweedFS or Jaeger are skipped.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none

      - name: Run the tests
        run: tests/run.sh
