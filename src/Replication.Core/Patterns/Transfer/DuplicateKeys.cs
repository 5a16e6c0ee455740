using System.IO.Hashing;
using System.Runtime.InteropServices;

namespace Replication.Patterns.Transfer;

/// <summary>Finds a repeated key. It partitions hashes on disk, and holds one partition in memory at a time.</summary>
internal static class DuplicateKeys
{
    private const int Partitions = 256;
    private const int BlockHashes = 1024;

    /// <summary>Returns the error for a repeated key, or null. May enumerate the records more than once.</summary>
    public static ImportFormatException? Find(IEnumerable<StagedRecord> records)
    {
        foreach (ulong hash in RepeatedHashes(records))
        {
            Dictionary<string, long> lines = [];
            foreach (StagedRecord record in records.Where(record => XxHash3.HashToUInt64(record.Label.Span) == hash))
            {
                string key = Convert.ToBase64String(record.Label.Span);
                if (!lines.TryAdd(key, record.Line))
                {
                    return new(record.Line, $"The key {ImportFormatException.Quote(record.Label.Span)} is also on line "
                        + $"{lines[key]}. Remove one, or keep the last value with ImportOptions.AllowDuplicates.");
                }
            }
        }

        return null;
    }

    private static IEnumerable<ulong> RepeatedHashes(IEnumerable<StagedRecord> records)
    {
        using Spool spool = new();
        Partition[] partitions = [.. Enumerable.Range(0, Partitions).Select(_ => new Partition([], []))];
        foreach (StagedRecord record in records)
        {
            ulong hash = XxHash3.HashToUInt64(record.Label.Span);
            Partition partition = partitions[hash % Partitions];
            partition.Open.Add(hash);
            if (partition.Open.Count == BlockHashes)
            {
                Close(partition);
            }
        }

        HashSet<ulong> seen = [];
        byte[] buffer = [];
        foreach (Partition partition in partitions)
        {
            Close(partition);
            seen.Clear();
            foreach (Spool.Block block in partition.Blocks)
            {
                for (var rest = spool.Read(block, ref buffer); !rest.IsEmpty; rest = rest[sizeof(ulong)..])
                {
                    ulong hash = MemoryMarshal.Read<ulong>(rest.Span);
                    if (!seen.Add(hash))
                    {
                        yield return hash;
                    }
                }
            }
        }

        void Close(Partition partition)
        {
            partition.Blocks.Add(spool.Write(MemoryMarshal.AsBytes(CollectionsMarshal.AsSpan(partition.Open))));
            partition.Open.Clear();
        }
    }

    private sealed record Partition(List<ulong> Open, List<Spool.Block> Blocks);
}
