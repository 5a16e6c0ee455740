using System.Buffers;
using System.Text;
using Replication.Codecs;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.StateMachines;

namespace Replication.Kv.Indexes;

/// <summary>The result of merged puts of which indexes have refused some. Part of the format.</summary>
/// <remarks>After the result code and <see cref="KeyValueStatus.Mixed"/>: the revision before the entry, the history
/// id and the number of puts, 8 bytes each; a byte for each put; then each refusing index's name after its length.
/// A put's byte is 0 if it was done. Otherwise its high two bits tell the error, and the others the name.
/// A question mark before a name stands for <see cref="IndexRefusal.IsUnreadable"/>.</remarks>
internal static class MixedPutResults
{
    private const int HeadBytes = 2 + (3 * sizeof(long));
    private const int ErrorShift = 6;
    private const int LastName = (1 << ErrorShift) - 1;
    private const StoreError BeforeFirstError = StoreError.UniqueViolation - 1;

    public static bool IsOne(ReadOnlySpan<byte> result) =>
        result is [(byte)CommandResultCode.Applied, (byte)KeyValueStatus.Mixed, ..];

    /// <summary>Writes it without the result code, after the entry has committed the other puts.</summary>
    public static void Write(IBufferWriter<byte> result, StoreHead head, IndexRefusal?[] refusals)
    {
        List<string> names = [.. refusals.OfType<IndexRefusal>().Select(LabelOf).Distinct()];
        byte[] numbers = new byte[3 * sizeof(long)];
        Span<byte> rest = numbers;
        LittleEndian.Write(
            ref rest, head.Revision - refusals.Count(each => each is null), head.HistoryId, refusals.Length);
        result.Write([(byte)KeyValueStatus.Mixed, .. numbers, .. refusals.Select(CodeOf)]);
        names.ForEach(name => result.Write([(byte)name.Length, .. Encoding.ASCII.GetBytes(name)]));

        byte CodeOf(IndexRefusal? refusal) => (byte)(refusal is null
            ? 0
            : ((refusal.Error - BeforeFirstError) << ErrorShift) | Math.Min(names.IndexOf(LabelOf(refusal)), LastName));

        static string LabelOf(IndexRefusal refusal) => refusal.IsUnreadable ? $"?{refusal.Index}" : refusal.Index;
    }

    /// <summary>Gets the result that one put would have had alone. The names may have been cut off.</summary>
    public static byte[] ResultOf(ReadOnlySpan<byte> result, int part)
    {
        (long before, long historyId) = (LittleEndian.At(result[2..], 0), LittleEndian.At(result[2..], 1));
        int count = (int)Math.Min(LittleEndian.At(result[2..], 2), result.Length - HeadBytes);
        if (part >= count)
        {
            return [(byte)CommandResultCode.ResultWithheld];
        }

        ReadOnlySpan<byte> codes = result.Slice(HeadBytes, part + 1);
        ArrayBufferWriter<byte> own = new();
        own.Write(PutMerger.OneDone.AsSpan(0, codes[part] == 0 ? PutMerger.OneDone.Length : 1));
        if (codes[part] != 0)
        {
            string name = NameAt(result[(HeadBytes + count)..], codes[part] & LastName);
            StoreError error = BeforeFirstError + (codes[part] >> ErrorShift);
            new IndexRefusal(error, name.TrimStart('?')) { IsUnreadable = name.StartsWith('?') }.Write(own);
        }

        StoreResult.WriteTrailer(own, before + codes.Count((byte)0), historyId);
        return own.WrittenSpan.ToArray();
    }

    private static string NameAt(ReadOnlySpan<byte> names, int place)
    {
        for (; !names.IsEmpty && names[0] < names.Length; names = names[(1 + names[0])..])
        {
            if (place-- == 0)
            {
                return Encoding.ASCII.GetString(names.Slice(1, names[0]));
            }
        }

        return "";
    }
}
