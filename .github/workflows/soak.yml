name: Soak

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: node:26-bookworm
      options: --init --privileged
    env:
      FLOTILLA_TEST_REQUIRE_PROGRAMS: "1"
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # Git refuses a repository that belongs to another user.
      - run: chown -R root .
      - run: .ci/install-programs /usr/local nightly
      - run: .ci/run nightly
      - if: ${{ !cancelled() }}
        run: npm run soak -- --for 2h
      # A seed does not repeat the timing of threads, so the logs may be the only evidence.
      - if: failure()
        run: tar -czf failures.tgz /tmp/soak-*
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          path: failures.tgz
