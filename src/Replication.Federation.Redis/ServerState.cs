using System.Globalization;
using Replication.Federation.Databases;
using StackExchange.Redis;

namespace Replication.Federation.Redis;

/// <summary>A server's role and place in replication at the time of a script.</summary>
/// <param name="IsPrimary">Whether it was a primary.</param>
/// <param name="History">The replication id, within which offsets are comparable.</param>
/// <param name="Offset">How much of that history it had applied; null if that is unknown.</param>
internal sealed record ServerState(bool IsPrimary, string History, ulong? Offset)
{
    public LogPosition? Position => Offset is { } offset ? new(History, offset) : null;

    public static ServerState Of(RedisResult reply) => new(
        (int)reply[0][0] == 1,
        (string)reply[0][1]!,
        ulong.TryParse((string?)reply[0][2], CultureInfo.InvariantCulture, out ulong offset) ? offset : null);

    /// <summary>Returns what holds for a read that saw this state and a later one.</summary>
    public ServerState Then(ServerState later) =>
        new(IsPrimary && later.IsPrimary, History, History == later.History && later.Offset >= Offset ? Offset : null);
}
