#!/usr/bin/env bash
# Measures how long an outbox stops after kill -9 of its relay, with three processes of samples/WebService.
# Usage: outbox-takeover.sh [ROUNDS [FIRST_PORT]]. Build samples/WebService and src/Replication.Cli in Release first.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)
cli=$root/src/Replication.Cli/bin/Release/net11.0/Replication.Cli.dll
rounds=${1:-10} port=${2:-27100} work=$(mktemp -d) pids=()
trap 'kill -9 "${pids[@]}" 2>/dev/null; wait 2>/dev/null; rm -rf "$work"' EXIT

node() { echo "http://127.0.0.1:$((port + $1))"; }
web() { echo "http://127.0.0.1:$((port + 10 + $1))"; }
now() { date +%s%3N; }
tool() { dotnet "$cli" "$@" --endpoints "$(node 1)" >/dev/null; }
healthy() { curl -fs "$(web "$1")/health/$2" >/dev/null; }
place() { curl -fs -X PUT --json '{"item":"tea","quantity":1}' "$(web "$1")/orders/$2" >/dev/null; }
has_event() { [[ $(curl -fs "$(web "$1")/events") == *"\"orders/$2\""* ]]; }
retry() { for _ in {1..1500}; do "$@" && return; sleep 0.02; done; echo "Timed out: $*" >&2; exit 1; }

start() {
    dotnet "$root/samples/WebService/bin/Release/net11.0/WebService.dll" --contentRoot="$work" --urls="$(web "$1")" \
        --Logging:LogLevel:Microsoft=Warning --Replication:ClusterName=shop --Replication:NodeId="$1" \
        --Replication:Members="1=$(node 1),2=$(node 2),3=$(node 3)" --Replication:DataDirectory="data$1" \
        > >(grep --line-buffered 'relays the outbox' | while read -r _; do echo "$1" >"$work/relay"; done) &
    pids[$1]=$!
    retry healthy "$1" live
}

for id in 1 2 3; do start $id; done
tool bootstrap
retry test -s "$work/relay"
for role in follower leader; do
    echo -n "Milliseconds until the next event, if the relay's node was a $role:"
    for ((round = 0; round < rounds; round++)); do
        for id in 1 2 3; do retry healthy $id ready; done
        relay=$(<"$work/relay") other=$((relay % 3 + 1))
        for group in orders events; do
            tool transfer-leader "$([[ $role == leader ]] && echo "$relay" || echo "$other")" --store $group
        done
        sleep "1.$((RANDOM % 10))"
        [[ $(<"$work/relay") == "$relay" ]] || { echo " (the relay moved by itself)"; continue; }
        killed=$(now)
        { kill -9 "${pids[relay]}"; wait "${pids[relay]}" || true; } 2>/dev/null
        place "$other" "$role$round"
        retry has_event "$other" "$role$round"
        echo -n " $(($(now) - killed))"
        start "$relay"
    done
    echo
done
