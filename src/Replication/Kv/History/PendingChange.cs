using Replication.Primitives;
using Replication.Storage.Engine;

namespace Replication.Kv.History;

/// <summary>A change that a request will make to a key.</summary>
/// <param name="Key">The key.</param>
/// <param name="Before">The key before the request; null if it was absent.</param>
internal readonly record struct PendingChange(ReadOnlyMemory<byte> Key, Row? Before)
{
    public ReadOnlyMemory<byte> Value { get; init; }

    public bool IsDelete { get; init; }

    /// <summary>Gets whether <see cref="Value"/> follows the value of <see cref="Before"/>, which is not loaded yet.
    /// </summary>
    public bool IsAppend { get; init; }

    public int ValueBytes => IsAppend ? Before!.Value.ValueBytes + Value.Length : Value.Length;

    public long Lease { get; init; }

    /// <summary>Gets the <see cref="Leases.LeaseRow.Ttl"/> if <see cref="Lease"/> is to be created, or 0.</summary>
    public long Ttl { get; init; }

    public bool HasEffect => !IsDelete || Before is not null;

    public int HistoryBytes => HasEffect ? ChangeRecord.SizeOf(Key.Length, ValueBytes, Before) : 0;

    public KeyRevisions RevisionsAt(long revision) => Before?.Revisions.OrUpgradedFrom(Before.Value.Index) is { } old
        ? new(old.Create, revision, old.Changes + 1, Lease)
        : new(revision, revision, 1, Lease);
}
