using System.Buffers;
using System.IO.Hashing;
using Replication.Codecs;
using Replication.Sessions;

namespace Replication.StateMachines;

/// <summary>Decides whether a stamped entry executes, and records or repeats its result.</summary>
internal sealed class WriteDeduplicator(ICheckpointedStateMachine machine, RecentWrites table)
{
    // Both are part of the format. A longer result can hold stored values, which access rules filter by the request,
    // so it is repeated only for the same command.
    public const int MaxShortBytes = 22;
    public const int MaxKeptBytes = 512;

    // The cache outlives the group, and must not keep it in memory.
    private readonly object _cacheKey = new();

    public RecentWrites Table { get; set; } = table;

    /// <summary>Gets or sets where large results are kept. Without a cache they cannot be repeated.</summary>
    public ResultCache? LargeResults { get; set; }

    /// <summary>Gets or sets whether any history is accepted. A salvage may lack the entry that began it.</summary>
    public bool IgnoresHistory { get; set; }

    /// <summary>Returns true if the entry must be executed and then recorded. Otherwise it writes the result.</summary>
    public bool Admit(StampHeader stamps, ReadOnlySpan<byte> payload, IBufferWriter<byte> result)
    {
        (WriteBasis basis, long history) = (stamps.Basis, machine.AppliedHistory);
        Table.Enter(history);
        if (!basis.IsNone && basis.History != history && !IgnoresHistory)
        {
            return Refuse(result);
        }

        if (!stamps.IsResent && basis.Position >= Table.LastResentIndex)
        {
            return true;
        }

        for (ReadOnlySpan<byte> rest = stamps.Runs; !rest.IsEmpty; rest = rest[StampRun.Bytes..])
        {
            StampRun run = StampRun.Read(rest);
            if (!stamps.IsResent && !Table.MayBeOvertaken(run, basis.Position))
            {
                continue;
            }

            bool isFound = Table.TryFind(run, basis.Position, out WriteRecord record);
            if (isFound && !stamps.IsMerged)
            {
                Repeat(record, run, payload, result);
                return false;
            }

            // The proposers of a refused merged entry send its writes again one by one.
            if (isFound || basis.Position < Table.EvictedThrough || (stamps.IsResent && basis.IsNone))
            {
                return Refuse(result);
            }
        }

        return true;
    }

    public void Record(
        in ApplyContext context, StampHeader stamps, ReadOnlySpan<byte> payload, ReadOnlySpan<byte> result)
    {
        // A session's retry whose result was purged has executed nothing, and the session also stops later ones.
        if (result is [(byte)CommandResultCode.ResultWithheld])
        {
            return;
        }

        if (stamps.IsResent)
        {
            Table.NoteResent(stamps.First.Writer, stamps.First.Sequence, context.Id.Index.Value);
        }

        KeptResult kind = result.Length <= MaxShortBytes ? KeptResult.Short : KeptResult.Hashed;
        if (stamps.IsMerged && machine.Merger is { } merger)
        {
            kind = KeptResult.Merged;
            result = merger.FirstResultOf(result);
        }

        if (result.Length > MaxKeptBytes)
        {
            kind = KeptResult.Large;
            LargeResults?.Add(_cacheKey, context.Id, result);
            result = default;
        }

        int hashBytes = kind >= KeptResult.Hashed ? sizeof(long) : 0;
        Span<byte> record = Table.Add(WriteRecord.OverheadBytes + stamps.Runs.Length + hashBytes + result.Length);
        Span<byte> kept = WriteRecord.Write(record, kind, context.Id, context.Timestamp, stamps.Runs);
        if (hashBytes > 0)
        {
            LittleEndian.Write(ref kept, HashOf(payload));
        }

        result.CopyTo(kept);
    }

    private static long HashOf(ReadOnlySpan<byte> payload) => (long)XxHash3.HashToUInt64(payload);

    private static bool Refuse(IBufferWriter<byte> result)
    {
        CommandResult.Write(CommandResultCode.StampRefused, result);
        return false;
    }

    private void Repeat(WriteRecord record, StampRun run, ReadOnlySpan<byte> payload, IBufferWriter<byte> result)
    {
        bool isOwn = record.Contains(run, out int part, out long principal) && principal == run.Principal;
        ReadOnlySpan<byte> original = record.Kind switch
        {
            KeptResult.Short => record.Kept,
            KeptResult.Merged => machine.Merger!.ResultAfter(record.Kept, part),
            _ when LittleEndian.At(record.Kept, 0) != HashOf(payload) => default,
            KeptResult.Hashed => record.Kept[sizeof(long)..],
            _ => LargeResults?.Find(_cacheKey, record.Id),
        };
        if (!isOwn || original.IsEmpty)
        {
            CommandResult.Write(CommandResultCode.ResultWithheld, result);
            return;
        }

        CommandResult.WriteReplayed(record.Id, record.Timestamp, result, CommandResultCode.Repeated);
        result.Write(original);
    }
}
