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

    /// <summary>Gets whether it moves the log to format 4, which is then its own format too.</summary>
    public bool Upgrades { get; init; }

    /// <summary>Gets whether that upgrade goes on to format 5.</summary>
    public bool IsRecorded { get; init; }

    public static LogUpkeep? TryRead(ReadOnlySpan<byte> command) =>
        command is [>= GroupFormat.Links and <= GroupFormat.Recorded, Kind, .. { Length: NumberBytes } numbers]
            ? new(LittleEndian.At(numbers, 0), LittleEndian.At(numbers, 1))
            {
                Upgrades = command[0] >= GroupFormat.Upgraded,
                IsRecorded = command[0] == GroupFormat.Recorded,
            }
            : null;

    public byte[] ToPayload()
    {
        byte format = IsRecorded ? GroupFormat.Recorded : Upgrades ? GroupFormat.Upgraded : GroupFormat.Links;
        byte[] payload = [.. CommandEnvelope.Plain, format, Kind, .. new byte[NumberBytes]];
        Span<byte> numbers = payload.AsSpan(^NumberBytes);
        LittleEndian.Write(ref numbers, Incarnation, Random);
        return payload;
    }
}
