#!/usr/bin/env bash
# Durable puts, reads and failover of Replication beside etcd and Redis, in one run: installs Debian's packages of both if they are
# missing, builds, measures.
# Options are those of Replication.Load: see dotnet run -c Release --project benchmarks/Replication.Load -- --help
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
if ! command -v etcd > /dev/null || ! command -v etcdctl > /dev/null || ! command -v redis-server > /dev/null; then
    as_root=()
    ((EUID == 0)) || as_root=(sudo -n)
    "${as_root[@]}" apt-get update -q
    "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends etcd-server etcd-client redis-server

    # The package starts a server of its own, which would run beside what is measured.
    "${as_root[@]}" service redis-server stop || true
fi

# A compiler that stays in memory goes on using a core for a while.
dotnet build -c Release --disable-build-servers --verbosity quiet benchmarks/Replication.Load
exec dotnet run -c Release --no-build --project benchmarks/Replication.Load -- "$@"
