#!/bin/bash
# Fuzzes a parser of the storage engine. Needs afl-fuzz (AFL++) and sharpfuzz (the tool SharpFuzz.CommandLine).
# BUILD may name a directory that holds this project's output already.
set -euo pipefail
target=${1:?Usage: fuzz.sh manifest|table [SECONDS]}
work=$(mktemp -d)
if [ -n "${BUILD:-}" ]; then
  cp -r "$BUILD" "$work/bin"
else
  dotnet build "$(dirname "$0")" -c Release -o "$work/bin"
fi

mkdir "$work/seeds"
dotnet "$work/bin/Replication.Fuzz.dll" seed "$target" "$work/seeds/sample"
for assembly in Replication Replication.Core; do
  DOTNET_ROLL_FORWARD=Major sharpfuzz "$work/bin/$assembly.dll" \
    Replication.Storage.{Tables,Manifests,Compaction,Engine} Replication.Codecs
done

echo "Log and findings: $work"
export AFL_SKIP_BIN_CHECK=1 AFL_SKIP_CPUFREQ=1 AFL_NO_AFFINITY=1 AFL_NO_UI=1
afl-fuzz -i "$work/seeds" -o "$work/findings" -t 20000 -V "${2:-600}" \
  -- dotnet "$work/bin/Replication.Fuzz.dll" fuzz "$target" > "$work/log"
grep -E '^(run_time|execs_done|corpus_count|edges_found|saved_crashes|saved_hangs) ' "$work/findings/default/fuzzer_stats"
if find "$work"/findings/default/{crashes,hangs} -name 'id*' | grep .; then
  echo "Replay one with: dotnet run --project $(dirname "$0") -- replay $target FILE"
  exit 1
fi
