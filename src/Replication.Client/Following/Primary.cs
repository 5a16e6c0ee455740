using System.Diagnostics.CodeAnalysis;
using Replication.Geo;
using Replication.Kv.History;

namespace Replication.Grpc.Following;

/// <summary>A cluster, for one epoch in which it is a group's primary.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Calls may still use the tokens, and the only timer fires once.")]
internal sealed class Primary(int index, Guid cluster, long epoch, TimeProvider time)
{
    // A session id is a log index, which the other cluster may have given to another client. The ids that callers see
    // therefore name the cluster and the epoch in their upper 15 bits.
    private const int TagShift = 48;
    private const int Tags = (1 << 14) - 1;

    private readonly long _tag = ((((((uint)cluster.GetHashCode() + epoch) % Tags) + 1) * 2) + index) << TagShift;

    private readonly CancellationTokenSource _replaced = new();
    private readonly CancellationTokenSource _abandoned = new(Timeout.InfiniteTimeSpan, time);

    /// <summary>Gets which of the two clusters it is: 0 or 1.</summary>
    public int Index { get; } = index;

    public long Epoch { get; } = epoch;

    /// <summary>Gets a token that fires when the cluster is no longer the primary.</summary>
    public CancellationToken Replaced => _replaced.Token;

    /// <summary>Gets a token that fires when the calls under way have also had time to finish.</summary>
    public CancellationToken Abandoned => _abandoned.Token;

    /// <summary>Chooses the primary from what two clusters last said; null if there is none or it is unclear.</summary>
    public static int? Choose(GeoStatus? first, GeoStatus? second, int? current)
    {
        return (Leads(first, second), Leads(second, first)) switch
        {
            (true, false) => 0,
            (false, true) => 1,
            (false, false) => null,

            // The link is being created, or was deleted.
            _ when IsLinked(first!, second!) != IsLinked(second!, first!) => IsLinked(first!, second!) ? 0 : 1,
            _ when IsUnused(first!) != IsUnused(second!) => IsUnused(first!) ? 1 : 0,
            _ => current,
        };

        static bool Leads(GeoStatus? own, GeoStatus? other) =>
            own is { Role: GeoRole.Primary or GeoRole.Draining } && own.Epoch >= (other?.Epoch ?? 0);

        static bool IsLinked(GeoStatus from, GeoStatus to) => from.Links.Any(l => l.Peer.ClusterId == to.ClusterId);
    }

    /// <summary>Tells whether a group may be only the other region's unused declaration of a store that has no link.
    /// It calls itself a primary too.</summary>
    public static bool IsUnused(GeoStatus status) =>
        status is { Links.Count: 0, Epoch: <= 1 } && RevisionGaps.IsUnwritten(status.Revision);

    public void Retire(TimeSpan grace)
    {
        _ = _replaced.CancelAsync();
        _abandoned.CancelAfter(grace);
    }

    public bool Owns(long sessionId) => sessionId >> TagShift == _tag >> TagShift;

    public ClientSession Tag(ClientSession session) => new(session.Id + _tag, session.Timeout);

    public ClientSession Untag(ClientSession session) => new(session.Id - _tag, session.Timeout);

    public RequestId Untag(RequestId id) => id.IsNone ? id : id with { SessionId = id.SessionId - _tag };
}
