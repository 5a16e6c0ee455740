using Replication.Kv.Leases;
using Replication.Primitives;

namespace Replication;

/// <summary>A key with its value.</summary>
public readonly record struct KeyValueItem
{
    /// <summary>Gets the key.</summary>
    public ReadOnlyMemory<byte> Key { get; init; }

    /// <summary>Gets the value.</summary>
    public ReadOnlyMemory<byte> Value { get => OptionalValue.Present(field); init; }

    /// <summary>Gets what identifies its last write for <see cref="KeyValueBatch.RequireVersion"/>.</summary>
    public LogIndex Version { get; init; }

    /// <summary>Gets the revision that created the key.</summary>
    public long CreateRevision { get; init; }

    /// <summary>Gets the revision of the key's last change.</summary>
    public long ModRevision { get; init; }

    /// <summary>Gets how often the key was written since it was created, starting at 1.</summary>
    public long ChangeCount { get; init; }

    /// <summary>Gets the key's lease; 0 for none.</summary>
    public long LeaseId { get; init; }

    /// <summary>Gets the term of the lease, if the item comes from history or a read with deadlines.</summary>
    internal long LeaseTerm { get; init; }

    /// <summary>Gets the federated table of which the value is a whole row; null for any other value.</summary>
    internal string? Table { get; init; }

    /// <summary>Gets the key's deadline, if it has one and <see cref="LeaseTerm"/> is known.</summary>
    internal DateTimeOffset? ExpiresAt => DeadlineOf(LeaseTerm);

    /// <summary>Gets the length of the key's own time to live; 0 if it has none or <see cref="LeaseTerm"/> is unknown.
    /// </summary>
    internal long OwnTtlMilliseconds => LeaseTerm is < 0 and >= -LeaseRow.MaxTtl ? -LeaseTerm : 0;

    internal static DateTimeOffset? DeadlineOf(long leaseTerm) =>
        leaseTerm < -LeaseRow.MaxTtl ? DateTimeOffset.FromUnixTimeMilliseconds(-leaseTerm) : null;

    internal static KeyValueItem Of(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, LogIndex version, in KeyRevisions stored,
        long leaseTerm = 0)
    {
        KeyRevisions revisions = stored.OrUpgradedFrom(version);
        return new KeyValueItem
        {
            Key = key,
            Value = value,
            Version = version,
            CreateRevision = revisions.Create,
            ModRevision = revisions.Mod,
            ChangeCount = revisions.Changes,
            LeaseId = revisions.Lease,
            LeaseTerm = leaseTerm,
        };
    }
}
