name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  linux:
    strategy:
      fail-fast: false
      matrix:
        # Together, these are `.ci/run` without arguments.
        parts: [checks core, 1/4, 2/4, 3/4, 4/4]
    runs-on: ubuntu-latest
    timeout-minutes: 45
    container:
      # The tests are written for Debian 12's version of etcd.
      image: node:26-bookworm
      # They also mount disks, and leave orphans for an init process to reap.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # Git refuses a repository that belongs to another user.
      - run: chown -R root .
      - run: .ci/run ${{ matrix.parts }}

  readme:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: npm ci
      # With --page, the demo would wait for Ctrl-C.
      - run: npm start
      - run: npm test
