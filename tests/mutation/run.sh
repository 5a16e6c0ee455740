#!/usr/bin/env bash
# Tests mutants of the engine and of transactions. Build tests/Replication.Tests first.
# See docs/contribute/mutation-testing.md.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

root=$PWD
work=${1:?usage: tests/mutation/run.sh DIRECTORY [MUTANT_REGEX [TEST_REGEX...]]}
mutants=${2-}
tests=("${@:3}")
((${#tests[@]})) || mapfile -t tests < tests/mutation/tests.txt
mkdir -p "$work"
work=$(realpath "$work")
tool=$work/tool/Replication.Mutation.dll

if [[ ! -f $work/mutated/Replication.dll ]]; then
    tar -c --exclude=bin --exclude=obj global.json Directory.*.props src/Replication{,.Core,.Raft} | tar -x -C "$work"
    dotnet build tests/mutation -v quiet -o "$work/tool"
    cd "$work"
    dotnet "$tool" instrument src/Replication 'Storage/(Memtables|Tables|Compaction)/|Kv/Transactions/'
    echo "<Project><ItemGroup><Reference Include=\"$tool\" /></ItemGroup></Project>" \
        > src/Replication/Directory.Build.targets
    dotnet build src/Replication -v quiet -o mutated \
        -p:GenerateDocumentationFile=false -p:TreatWarningsAsErrors=false -p:WarningLevel=0
fi

cd "$work"
cp -R "$root/tests/Replication.Tests/bin/Debug/net11.0/." tests
cp mutated/Replication.{dll,pdb} tests

# A mutant may allocate without end, or overflow the stack.
until DOTNET_GCHeapHardLimit=0x80000000 dotnet "$tool" test tests/Replication.Tests.dll "$mutants" "${tests[@]}"; do
    [[ $(tail -c 1 results.tsv) == $'\t' ]] || exit 1
    echo crashed >> results.tsv
done
cut -f 2 results.tsv | sort | uniq -c
