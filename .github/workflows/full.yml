name: Full

on:
  schedule:
    - cron: "43 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}

jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      arguments: ${{ steps.list.outputs.arguments }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # Without arguments, .ci/run runs the small system tests, which no part repeats.
      - id: list
        shell: bash
        run: .ci/run full --list | jq -Rnr '"arguments=\([""] + ["full " + inputs])"' >> "$GITHUB_OUTPUT"

  run:
    name: .ci/run ${{ matrix.arguments }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        arguments: ${{ fromJSON(needs.list.outputs.arguments) }}
    runs-on: ubuntu-latest
    timeout-minutes: 75
    # The tests need Debian's packages. They make namespaces and loop devices, and start their own Docker engine.
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init
      volumes:
        - /dev:/dev
        - /var/lib/docker
    steps:
      # The runner mounts the socket of its own engine, which cannot see this container's files or processes.
      - run: umount /var/run/docker.sock && rm -f /var/run/docker.sock
      - uses: actions/checkout@v7
        with:
          # Upgrade tests build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: .ci/run ${{ matrix.arguments }}
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: results-${{ strategy.job-index }}
          path: artifacts/ci/results
          retention-days: 14
