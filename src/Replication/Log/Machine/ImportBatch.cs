using Replication.Codecs;

namespace Replication.Log.Machine;

/// <summary>Recognizes the batches of an import. From format 5 on, such a batch may land after its expected position if
/// only ordinary records came between, which cannot be an earlier copy of it.</summary>
internal static class ImportBatch
{
    /// <summary>Finds the index of the record whose mark names its expected position; null if there is none.</summary>
    public static int? FindCarrier(LogBatch batch)
    {
        if (!batch.HasHeaders || batch.Condition.ExpectedPosition is not long expected)
        {
            return null;
        }

        for (int index = 0; batch.TryTake(out ReadOnlySpan<byte> record, out int headerBytes); index++)
        {
            if (record[..headerBytes].IndexOf(ImportMark.HeaderUtf8) < 0)
            {
                continue;
            }

            Dictionary<string, string> headers = new(HeaderCodec.Read(record[..headerBytes]));
            if (ImportMark.Of(headers, expected + index) is { } mark)
            {
                // The headers must stay within their limit at any position.
                headers[ImportMark.Header] = mark.TextAt(long.MaxValue);
                return HeaderCodec.Check(headers, out _) is null ? index : null;
            }
        }

        return null;
    }

    /// <summary>Copies a carrier, with a mark for another position.</summary>
    public static (byte[] Record, int HeaderBytes) Move(ReadOnlySpan<byte> record, int headerBytes, long from, long to)
    {
        Dictionary<string, string> headers = new(HeaderCodec.Read(record[..headerBytes]));
        headers[ImportMark.Header] = ImportMark.Of(headers, from)!.Value.TextAt(to);
        byte[] encoded = new byte[ImportMark.SizeOf(headers) + (headers.Count * HeaderCodec.BytesPerHeader)];
        HeaderCodec.Write(headers, encoded);
        return ([.. encoded, .. record[headerBytes..]], encoded.Length);
    }
}
