# All checks live in .ci/run, so that they are the same here and on a developer's machine.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: python:3.15-bookworm # the suites install Debian's packages, and setup-python has no builds for Debian
      options: --privileged --init --shm-size 2g # one test mounts a small disk, and the simulation works in /dev/shm
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade tests look for the tags of releases
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          save-cache: ${{ github.event_name == 'push' }} # no other branch could read that of a pull request
      - run: .ci/run
