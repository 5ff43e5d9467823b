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
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends git ca-certificates
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
      # For Valkey and the newer versions of Redis.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/cache@v4
        with:
          path: /cache
          key: debian${{ matrix.debian }}-${{ github.run_id }}
          restore-keys: debian${{ matrix.debian }}-
      - run: echo "$OPTIONS" | xargs .ci/run
      - uses: actions/upload-artifact@v4
        if: failure() || cancelled()
        with:
          name: test-logs-debian${{ matrix.debian }}${{ inputs.options }}
          path: build/test-logs
