# Runs each suite of one tier of .ci/run on a machine of its own.
name: Tier

on:
  workflow_call:
    inputs:
      tier:
        type: string
        required: true

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        shell: bash
        env:
          TIER: ${{ inputs.tier }}
        run: .ci/run list "$TIER" | jq -Rnr '"suites=\([inputs])"' >>"$GITHUB_OUTPUT"

  run:
    needs: list
    name: ${{ matrix.suite }}
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: python:3.15-bookworm # as in ci.yml
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade tests build earlier commits
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Install Python 3.14, for programs that have no build for 3.15
        run: |
          micromamba create -y -q -p /opt/python3.14 -c conda-forge python=3.14
          ln -s /opt/python3.14/bin/python3.14 /usr/local/bin
      - env:
          CI_SUITE: ${{ matrix.suite }}
        run: .ci/run "$CI_SUITE"
