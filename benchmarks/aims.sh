#!/usr/bin/env bash
# Runs the measurements of docs/reference/performance.md, one after the other, and writes a report of each into a directory; about three hours for all.
# Usage: benchmarks/aims.sh DIRECTORY [NAME...], with a new DIRECTORY from the root of the repository and the names below; none means all.
# benchmarks/aims.sh --page [NAME...] replaces the stored reports that the tables of the page use, and then the tables.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
output=${1:?Usage: benchmarks/aims.sh DIRECTORY [NAME...]}
shift
is_page=0
if [[ $output == --page ]]; then
    is_page=1 output=benchmarks/results
    # shellcheck disable=SC2046 # the names hold no blank
    (($# > 0)) || set -- $(grep -oP '\{\K[a-z-]+(?=;)' benchmarks/performance-tables.txt | sort -u)
fi
(($# > 0)) || set -- federation policy puts flush-1ms flush-5ms sizes groups large growing growing-busy gets gets-absent follower-gets history failover \
    failover-leases memory embedded embedded-one embedded-groups idle restart rolling-restart half-hour half-hour-large parts \
    puts-gets transactions-scans watchers read-levels overwrites geo metrics log web cold-start catch-up many-keys \
    scale-keys scale-log scale-soak scale-idle crash-restart-1m crash-restart-10m engine-replication engine-rocksdb
node=$(mktemp -d)
trap 'rm -rf "$node"' EXIT
mkdir -p "$output"

load() {
    benchmarks/load.sh "$@" --output "$output/$name"
    for ending in md json; do mv "$output/$name"/load-*."$ending" "$output/$name.$ending"; done
    rmdir "$output/$name"
}

puts() { load --systems replication,etcd,bound --operations put --passes 5 --seconds 1 --failovers 0 "$@"; }
gets() { load --clients 256,4x64 --passes 5 --seconds 1 --failovers 0 "$@"; }
store() { load --systems replication,etcd --put-keys 10000 --stored-keys 10000 --passes 3 --seconds 1 --failovers 0 "$@"; }
failover() { load --operations put --clients 256 --passes 1 --seconds 1 --warm-up 10 --failovers 20 "$@"; }

# Beside so many processes that spin, until the load ends.
busy() {
    local spinners=$1
    shift
    dotnet build -c Release --disable-build-servers --verbosity quiet benchmarks/Replication.Load
    load "$@" &
    local loading=$!
    for _ in $(seq "$spinners"); do timeout 2400 sh -c "while kill -0 $loading 2>/dev/null; do :; done" & done
    wait "$loading"
    wait
    echo -e "\nBeside $spinners processes that spin: \`benchmarks/aims.sh DIRECTORY $name\`." >>"$output/$name.md"
}

# What a program prints, below what it depends on.
printed() {
    local project=benchmarks/$1
    shift
    dotnet build -c Release --disable-build-servers --verbosity quiet "$project"
    {
        echo -e "# $name, $(date -u +%F)\n"
        echo "Commit $(git describe --always --abbrev=12 --dirty --exclude '*'); $(nproc) cores, $(free -g | awk 'NR == 2 { print $2 }') GiB, $(. /etc/os-release && echo "$PRETTY_NAME")."
        echo -e "Command: \`benchmarks/aims.sh DIRECTORY $name\`\n"
        dotnet run -c Release --no-build --project "$project" -- "$@" | sed '/^|/! s/^/- /'
    } | tee "$output/$name.md"
}

# Of all that BenchmarkDotNet prints, its table.
parts() {
    printed Replication.Benchmarks --filter '*' --inProcess --warmupCount 5 --iterationCount 15 --join \
        --artifacts "$node/parts"
    sed -i '6,$ { /^|/!d }' "$output/$name.md"
}

# A node as in the container image: precompiled together with the framework.
publish() {
    [[ -f $node/image/KvNode.dll ]] || dotnet publish samples/KvNode -c Release --use-current-runtime --self-contained \
        --disable-build-servers --verbosity quiet -o "$node/image"
}

recovery() {
    publish
    printed Replication.Recovery "$@" "$node/image"
}

# Beside the image: a plain build, and one that is precompiled as the installed tool is.
cold_start() {
    publish
    dotnet publish samples/KvNode -c Release --use-current-runtime --no-self-contained \
        --disable-build-servers --verbosity quiet -o "$node/tool"
    printed Replication.Load cold-start --systems "replication,replication@$node/tool,replication@$node/image,etcd"
}

for name in "$@"; do
    case $name in
        puts) puts --clients 1x1,256,4x1x64 --warm-up 54 ;;
        puts-gets) gets --systems replication,etcd --clients 1,256,4x64 --warm-up 54 ;;
        flush-1ms) puts --clients 1x1,256,4x1x64 --warm-up 54 --flush-time 1000 ;;
        flush-5ms) puts --clients 1x1,256,4x1x64 --warm-up 54 --flush-time 5000 ;;
        sizes) puts --systems replication,etcd,redis,bound --clients 256,4x64 --warm-up 16 --value-size 16,128,256,1024 ;;
        groups) puts --clients 256,4x64 --warm-up 60 --value-size 16,256 --groups 48 ;;
        large) load --systems replication --operations put --clients 4x1x64 --put-keys 1000000 --passes 5 --seconds 20 --warm-up 0 --failovers 0 ;;
        growing) load --systems replication --operations put --clients 4x1x64 --put-keys 100000000 --passes 3 --seconds 20 --warm-up 0 --failovers 0 ;;
        growing-busy) busy 6 --systems replication --operations put --clients 4x64 --groups 48 --put-keys 100000000 --passes 8 --seconds 10 --warm-up 3 --failovers 0 ;;
        gets) gets --systems replication,etcd --operations get --warm-up 18 ;;
        gets-absent) gets --systems replication,etcd --operations get --warm-up 18 --stored-keys 0 ;;
        follower-gets) gets --systems replication --operations get,follower-get,local-get --warm-up 30 ;;
        history) gets --systems replication --operations put,get --warm-up 20 --passes 25 ;;
        transactions-scans) store --operations txn,scan --clients 256,4x64 --warm-up 24 ;;
        watchers) store --operations watch --watchers 1000 --clients 1,32 --seconds 2 --warm-up 10 ;;
        read-levels) store --systems replication --operations local-get,session-get,bounded-get --clients 256,4x64 --passes 5 --warm-up 18 ;;
        overwrites) store --systems replication --operations put --clients 4x1x64 --put-keys 100000 --passes 1 --warm-up 0 --soak 80 ;;
        failover) failover --systems replication,etcd ;;
        failover-leases) failover --systems replication --lease-duration 250 ;;
        half-hour) load --systems replication --operations put --clients 256 --passes 3 --seconds 600 --warm-up 5 --failovers 20 ;;
        half-hour-large) busy 12 --systems replication --operations put --clients 4x1x64 --put-keys 1000000 --passes 12 --seconds 120 --warm-up 0 --failovers 0 ;;
        metrics) store --systems replication,replication+metrics --operations put,get --clients 256,4x64 --passes 10 --warm-up 28 ;;
        geo) printed Replication.Load geo ;;
        memory) printed Replication.Embedded memory ;;
        embedded) printed Replication.Embedded ;;
        embedded-one) printed Replication.Embedded 8 1 256 ;;
        embedded-groups) printed Replication.Embedded 8 48 4096 ;;
        federation | policy | log) printed Replication.Embedded "$name" ;;
        web)
            dotnet build -c Release --disable-build-servers --verbosity quiet samples/WebService
            printed Replication.Embedded web "$PWD/samples/WebService/bin/Release/net10.0"
            ;;
        parts) parts ;;
        idle) printed Replication.Embedded idle 10000 ;;
        restart) recovery 1000000 256 20 ;;
        crash-restart-1m) recovery crash-restart --keys 1000000 --kills 5 ;;
        crash-restart-10m) recovery crash-restart --keys 10000000 --kills 5 ;;
        engine-replication | engine-rocksdb) printed Replication.Engines "${name#engine-}" ;;
        rolling-restart) recovery rolling-restart 5 ;;
        cold-start) cold_start ;;
        catch-up) publish && printed Replication.Load catch-up --systems "replication@$node/image,etcd" ;;
        many-keys) printed Replication.Load "$name" ;;
        scale-keys | scale-log) printed Replication.Embedded scale "${name#scale-}" --count 100000000 ;;
        scale-soak | scale-idle) printed Replication.Embedded scale "${name#scale-}" ;;
        *)
            echo "There is no measurement '$name': see the list in $0." >&2
            exit 2
            ;;
    esac
done
((is_page == 0)) || benchmarks/load.sh tables
