name: test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      options:
        description: Options of scripts/test
        type: string

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        debian: [12, 13]
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.options && 360 || 90 }}
    container:
      image: debian:${{ matrix.debian }}
      # Some tests create network and mount namespaces.
      options: --privileged --init
    env:
      XDG_CACHE_HOME: /cache
      OPTIONS: ${{ inputs.options }}
    steps:
      - name: Install git, and the library that Node.js needs
        run: |
          apt-get update
          apt-get install -y --no-install-recommends git ca-certificates libatomic1
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      # For GCC 16, CMake 4.4, Valkey and the newer versions of Redis.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/cache@v5
        with:
          path: /cache
          key: debian${{ matrix.debian }}-${{ github.run_id }}
          restore-keys: debian${{ matrix.debian }}-
      - run: echo "$OPTIONS" | xargs .ci/run
      - uses: actions/upload-artifact@v7
        if: failure() || cancelled()
        with:
          name: test-logs-debian${{ matrix.debian }}${{ inputs.options }}
          path: build/test-logs
