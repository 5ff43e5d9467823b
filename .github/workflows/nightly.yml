name: nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    uses: ./.github/workflows/test.yml
    with:
      options: --full

  # The other jobs trust the committed lint cache, which ignores included headers.
  threads-and-lint:
    uses: ./.github/workflows/test.yml
    with:
      options: --only unit --tsan --only tidy --all-tidy

  search:
    runs-on: ubuntu-24.04
    timeout-minutes: 115
    container: debian:12
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends python3 ca-certificates
      - uses: actions/checkout@v6
      # For GCC 16 and CMake 4.4.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Search fresh seeds
        run: scripts/search --minutes 60 --first-seed "$((GITHUB_RUN_NUMBER * 1000000))"
      - name: Search fresh seeds with indexes
        run: >-
          scripts/search --minutes 15 --first-seed "$((GITHUB_RUN_NUMBER * 1000000 + 500000))"
          -- --scenario indexes
      - uses: actions/upload-artifact@v7
        if: failure() || cancelled()
        with:
          name: search-failures
          path: build/search-failures
