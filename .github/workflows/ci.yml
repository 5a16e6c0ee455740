name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    # Advisories also appear while the code is unchanged.
    - cron: "17 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  DOTNET_NOLOGO: 1
  DOTNET_CLI_TELEMETRY_OPTOUT: 1

jobs:
  readme:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, windows-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - run: dotnet run -c Release --project samples/QuickStart
      - run: dotnet test Replication.sln
        if: ${{ !cancelled() }}
        env:
          # On Linux, the nightly full job has the large tests.
          TEST_SIZE: ${{ matrix.os == 'ubuntu-latest' && 'Quick' || 'Full' }}
      - run: dotnet build Replication.sln
        if: ${{ !cancelled() }}

  lint:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          # The script compares with the first release.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - run: .ci/lint

  audit:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      # Warnings are errors, so any advisory fails the restore.
      - name: Audit direct and transitive packages
        run: |
          for project in Replication.sln tests/system/*/*.csproj; do
            dotnet restore "$project" -p:NuGetAudit=true -p:NuGetAuditMode=all -p:NuGetAuditLevel=low
          done
