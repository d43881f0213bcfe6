# Runs each stage of .ci/run on a machine of its own.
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
  stage:
    name: ${{ matrix.stage }}
    runs-on: ubuntu-24.04
    timeout-minutes: 55
    strategy:
      fail-fast: false
      matrix:
        stage: [lint, test, test-all, web, clients, asan, asan-api, threads, sim]
    container:
      image: debian:12
      # The tests make namespaces, mount loop devices and start guests. --init collects the processes that they kill.
      options: --privileged --init --volume /dev:/dev
    steps:
      - name: Install git and ccache
        run: apt-get update -qq && apt-get install -y -qq --no-install-recommends git ca-certificates ccache
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/ringstack
          key: ${{ matrix.stage }}-${{ github.sha }}
          restore-keys: ${{ matrix.stage }}-
      - name: Run the stage
        env:
          STAGE: ${{ matrix.stage }}
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          .ci/run "$STAGE"
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.stage }}
          path: build/logs
