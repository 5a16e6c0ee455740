using Replication.Cluster.Levels;
using Replication.Codecs;
using Replication.StateMachines;

namespace Replication.Log.Links;

/// <summary>The leader's own command for a log in any role. It frees or counts older records, and starts an epoch if
/// the incarnation is new. Its bytes: the format, a kind above the link steps, and two numbers of 8 bytes.</summary>
internal readonly record struct LogUpkeep(long Incarnation, long Random)
{
    private const byte Kind = 127;
    private const int NumberBytes = 2 * sizeof(long);

    /// <summary>Gets the format to which it moves the log, which is its own format too.</summary>
    public int Format { get; init; }

    public bool Upgrades => Format >= GroupFormat.Upgraded;

    public static LogUpkeep? TryRead(ReadOnlySpan<byte> command) =>
        command is [>= GroupFormat.Links and <= GroupFormat.Guarded, Kind, .. { Length: NumberBytes } numbers]
            ? new(LittleEndian.At(numbers, 0), LittleEndian.At(numbers, 1)) { Format = command[0] }
            : null;

    public byte[] ToPayload()
    {
        byte format = (byte)Math.Max(Format, GroupFormat.Links);
        byte[] payload = [.. CommandEnvelope.Plain, format, Kind, .. new byte[NumberBytes]];
        Span<byte> numbers = payload.AsSpan(^NumberBytes);
        LittleEndian.Write(ref numbers, Incarnation, Random);
        return payload;
    }
}
