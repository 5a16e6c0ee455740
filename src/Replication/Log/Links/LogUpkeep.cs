using Replication.Codecs;
using Replication.Geo.State;
using Replication.StateMachines;

namespace Replication.Log.Links;

/// <summary>The leader's own command for a linked log in any role. It frees trimmed records, and starts an epoch if the
/// incarnation is new. Format 3: the format, a kind above the link steps, and two numbers of 8 bytes.</summary>
internal readonly record struct LogUpkeep(long Incarnation, long Random)
{
    private const byte Kind = 127;
    private const int NumberBytes = 2 * sizeof(long);

    public static LogUpkeep? TryRead(ReadOnlySpan<byte> command) =>
        command is [LinkCommand.Format, Kind, .. { Length: NumberBytes } numbers]
            ? new(LittleEndian.At(numbers, 0), LittleEndian.At(numbers, 1))
            : null;

    public byte[] ToPayload()
    {
        byte[] payload = [.. CommandEnvelope.Plain, LinkCommand.Format, Kind, .. new byte[NumberBytes]];
        Span<byte> numbers = payload.AsSpan(^NumberBytes);
        LittleEndian.Write(ref numbers, Incarnation, Random);
        return payload;
    }
}
