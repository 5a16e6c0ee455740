using Replication.StateMachines;

namespace Replication.Log.Machine;

/// <summary>Finds the records that an entry would append, without any state.</summary>
internal static class AppendedRecords
{
    /// <summary>Lists where those of some size are in the entry's payload, each as it is stored.</summary>
    public static List<Range> In(ReadOnlyMemory<byte> payload, int minBytes)
    {
        List<Range> records = [];
        if (!CommandEnvelope.TryReadKnown(payload, out _, out ReadOnlyMemory<byte> command))
        {
            return records;
        }

        if (command.Span is [LogCommandCodec.Version, (byte)LogCommandKind.Append, .. var single]
            && single.Length >= minBytes && single.Length <= LogArguments.RecordBytesMax)
        {
            records.Add(^single.Length..);
        }
        else if (LogBatch.TryRead(command.Span, out LogBatch batch) && batch.LargestBytes >= minBytes)
        {
            records.Capacity = Math.Min(batch.Count, payload.Length / minBytes);
            while (batch.TryTake(out ReadOnlySpan<byte> record, out _))
            {
                if (record.Length >= minBytes && payload.Span.Overlaps(record, out int at))
                {
                    records.Add(at..(at + record.Length));
                }
            }
        }

        return records;
    }
}
