using System.Buffers.Binary;
using Replication.Codecs;
using Replication.Sessions;

namespace Replication.StateMachines;

/// <summary>A view of the stamps in front of a payload. The payload follows whole, with its own envelope.</summary>
/// <remarks>The layout is the format, the kind, whether it is resent, the number of runs, the basis, and the runs.
/// </remarks>
internal readonly ref struct StampHeader(ReadOnlySpan<byte> bytes)
{
    /// <summary>The size for a single write.</summary>
    public const int SingleBytes = RunsAt + StampRun.Bytes;

    private const byte Format = CommandEnvelope.RecordedFormat;
    private const byte Kind = (byte)CommandKind.Stamped;
    private const int BasisAt = 4;
    private const int RunsAt = BasisAt + (2 * sizeof(long));

    private readonly ReadOnlySpan<byte> _bytes = bytes;

    /// <summary>Gets the start of a payload whose first <see cref="SingleBytes"/> are left for the group to fill, which
    /// saves a copy. It never enters the log.</summary>
    public static ReadOnlySpan<byte> Blank => [Format, Kind, 0, 0];

    public bool IsResent => _bytes[2] != 0;

    public WriteBasis Basis => new(LittleEndian.At(_bytes[BasisAt..], 0), LittleEndian.At(_bytes[BasisAt..], 1));

    public ReadOnlySpan<byte> Runs => _bytes.Slice(RunsAt, _bytes[3] * StampRun.Bytes);

    public bool IsMerged => _bytes[3] > 1 || StampRun.Read(Runs).Count != 1;

    public WriteAttempt First
    {
        get
        {
            StampRun run = StampRun.Read(Runs);
            return new(run.Writer, run.First, run.Principal, Basis, IsResent);
        }
    }

    /// <summary>Gets the size of a payload's header; 0 if it has no valid one.</summary>
    public static int LengthIn(ReadOnlySpan<byte> payload)
    {
        if (payload is not [Format, Kind, 0 or 1, > 0 and var runs, ..])
        {
            return 0;
        }

        int length = RunsAt + (runs * StampRun.Bytes);
        bool hasWrite = length < payload.Length
            && payload[length..] is [not Format, ..] or [_, (byte)CommandKind.ChainedCommand, ..];
        return hasWrite ? length : 0;
    }

    /// <summary>Gets a payload without its stamps.</summary>
    public static ReadOnlyMemory<byte> Skip(ReadOnlyMemory<byte> payload) => payload[LengthIn(payload.Span)..];

    public static ReadOnlyMemory<byte> SkipBlank(ReadOnlyMemory<byte> payload) =>
        payload.Span.StartsWith(Blank) ? payload[SingleBytes..] : payload;

    public static int MaxBytesFor(int attempts) => RunsAt + (attempts * StampRun.Bytes);

    /// <summary>Writes the header for up to 255 attempts that can share an entry, and returns its size.</summary>
    public static int Write(Span<byte> header, ReadOnlySpan<WriteAttempt> attempts)
    {
        Span<byte> rest = header[RunsAt..];
        (long position, int runs, int first) = (long.MaxValue, 0, 0);
        for (int i = 0; i < attempts.Length; i++)
        {
            ref readonly WriteAttempt last = ref attempts[i];
            position = Math.Min(position, last.Basis.Position);
            if (i + 1 == attempts.Length || !attempts[i + 1].Follows(last))
            {
                new StampRun(last.Writer, last.Principal, attempts[first].Sequence, i + 1 - first).Write(ref rest);
                (runs, first) = (runs + 1, i + 1);
            }
        }

        (header[0], header[1], header[2], header[3]) = (Format, Kind, (byte)(attempts[0].IsResent ? 1 : 0), (byte)runs);
        rest = header[BasisAt..];
        LittleEndian.Write(ref rest, attempts[0].Basis.History, position);
        return MaxBytesFor(runs);
    }

    public static byte[] Wrap(in WriteAttempt attempt, ReadOnlySpan<byte> payload)
    {
        byte[] entry = GC.AllocateUninitializedArray<byte>(SingleBytes + payload.Length);
        payload.CopyTo(entry.AsSpan(Write(entry, new(in attempt))));
        return entry;
    }

    /// <summary>Makes the entry that drops the records of stamped writes up to an index.</summary>
    public static byte[] ForgetPayload(long through)
    {
        byte[] payload = [Format, (byte)CommandKind.ForgetWrites, .. new byte[sizeof(long)]];
        BinaryPrimitives.WriteInt64LittleEndian(payload.AsSpan(2), through);
        return payload;
    }

    public static long? ReadForget(ReadOnlySpan<byte> payload) =>
        payload is [Format, (byte)CommandKind.ForgetWrites, .. { Length: sizeof(long) } index]
            ? BinaryPrimitives.ReadInt64LittleEndian(index)
            : null;
}
