using Replication.Access;
using Replication.Kv;
using Replication.Kv.Shell;

namespace Replication.Grpc.Api;

/// <summary>A store of this node, for one call.</summary>
/// <param name="Unchecked">The store without access checks, for probes whose values do not reach the caller.</param>
/// <param name="Replica">The same store, if the engine runs it.</param>
internal readonly record struct ServedStore(IKeyValueStore Unchecked, KeyValueStore? Replica)
{
    private static readonly KeyValueLimits DefaultLimits = new();

    /// <summary>Gets what applies the policy to the caller; null without a policy.</summary>
    public AuthorizedStore? Authorized { get; init; }

    /// <summary>Gets the store as the caller may use it.</summary>
    public IKeyValueStore Handle => Authorized ?? Unchecked;

    public KeyValueLimits Limits => Replica?.Limits ?? DefaultLimits;

    public ReadConsistency DefaultConsistency => Replica?.DefaultConsistency ?? ReadConsistency.Linearizable;

    /// <summary>Gets a key for probes. A standby that copies a prefix refuses all other keys.</summary>
    public byte[] ProbeKey => KeyOwnership.AnyKey(
        Replica?.Replica.Head?.Geo.Source?.Prefix is [_, ..] prefix ? prefix : [0], Limits.Partition);

    /// <summary>Opens a frame of puts; null if each needs its own call.</summary>
    public PutFrame? OpenFrame(int capacity, int capacityBytes)
    {
        PutFrame? frame = Replica?.OpenFrame(capacity, capacityBytes);
        frame?.Authorize = Authorized is null ? null : Authorized.AuthorizePut;
        return frame;
    }
}
