# Runs the long drills and the conformance suites. Shards keep each job within a hosted runner's six hours.
name: Drills

on:
  schedule:
    - cron: '17 2 * * 6'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  drills:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]
    container:
      image: debian:12
      options: --privileged --init --volume /dev:/dev
    env:
      SHARD: ${{ matrix.shard }}/${{ strategy.job-total }}
      S3TESTS: /opt/s3-tests
      BOTO_PATH: /opt/boto
      PYNFS: /opt/pynfs
    steps:
      - name: Install the tools, ceph/s3-tests and pynfs
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends git ca-certificates make python3-pip buildah crun
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          git clone https://github.com/ceph/s3-tests "$S3TESTS"
          git -C "$S3TESTS" checkout 8f0ae7b404a3a2fcf7038bf1e6bf29544fe9b6a3
          git clone https://github.com/kofemann/pynfs "$PYNFS"
          git -C "$PYNFS" checkout cd4701827a8261fedbfb4c6e39029fb9671321a6
          pip install --target "$BOTO_PATH" boto3==1.43.107
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Run the drills
        timeout-minutes: 345
        run: tools/test-release --shard "$SHARD"
      - name: Publish the table
        if: always()
        run: tools/test-release --shard "$SHARD" --table | sed 's/^/    /' >>"$GITHUB_STEP_SUMMARY"
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: drills-${{ matrix.shard }}
          path: |
            build/release
            build/logs
