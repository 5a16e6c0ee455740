#!/usr/bin/env bash
# Builds and runs one benchmark: benchmarks/run.sh COMMAND [OPTION...]. benchmarks/README.md lists the commands.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
peers=${PEERS:-$PWD/artifacts/benchmark-peers}
PATH=$peers/bin:$PATH

# Debian gets the programs of its release 13. Other systems must have them on the PATH.
need() {
    if [[ ! -d $peers/bin ]] && grep -qsx ID=debian /etc/os-release; then
        benchmarks/fetch-peers.sh "$peers"
    fi
    for program in "$@"; do
        type -P "$program" > /dev/null || { echo "$program is missing. Put it on the PATH." >&2 && exit 3; }
    done
}

# A compiler that stays in memory would go on using a core for a while.
build=(-c Release --disable-build-servers --verbosity quiet)

run() {
    dotnet build "benchmarks/Replication.$1" "${build[@]}"
    exec dotnet "benchmarks/Replication.$1/bin/Release/net11.0/Replication.$1.dll" "${@:2}"
}

release=255ae747
baseline=$PWD/artifacts/native-$release

build_baseline() (
    source=$(mktemp -d)
    trap 'rm -rf "$source"' EXIT
    git archive $release | tar -x -C "$source" --exclude=global.json
    # The baseline keeps the runtime that it was released for.
    dotnet publish "$source/src/Replication.Cli" "${build[@]}" -r linux-x64 -p:Native=true -o "$baseline"
)

publish_native() {
    dotnet publish src/Replication.Cli "${build[@]}" -r linux-x64 -p:Native=true -o artifacts/native
}

case ${1:-} in
    services)
        if [[ $* == *--page* && $* != *--tool* ]]; then
            publish_native
            set -- "$@" --tool artifacts/native
        fi
        run Services "$@"
        ;;
    calls) run ServiceCalls "${@:2}" ;;
    page)
        need etcd etcdctl nats-server valkey-server time
        if [[ $* != *--native* && $* != *--help* ]]; then
            publish_native
            set -- "$@" --native artifacts/native
        fi
        if [[ $* != *--baseline* && $* != *--help* ]]; then
            [[ -x $baseline/replication ]] || build_baseline
            set -- "$@" --baseline "$baseline"
        fi
        run Load "$@"
        ;;
    load)
        need etcd
        run Load "${@:2}"
        ;;
    catch-up)
        need etcd
        run Load "$@"
        ;;
    standby) run Load "$@" ;;
    scale) run Embedded "$@" ;;
    federation) run FederatedReads "${@:2}" ;;
    crash-restart)
        # Precompiled but not native: a startup hook measures the collector's pauses.
        dotnet publish src/Replication.Cli "${build[@]}" --use-current-runtime --no-self-contained -o artifacts/tool-r2r
        run Recovery "$@" artifacts/tool-r2r
        ;;
    engine) run Engines "${@:2}" ;;
    micro) run Benchmarks "${@:2}" ;;
    allocations) run Benchmarks "$@" ;;
    *)
        echo "Usage: $0 COMMAND [OPTION...], with one of these commands:" >&2
        echo "services calls page load catch-up standby scale federation crash-restart engine micro allocations" >&2
        exit 2
        ;;
esac
