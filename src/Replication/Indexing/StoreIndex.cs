namespace Replication.Indexing;

/// <summary>Which keys the entries of an index cover. The numbers are part of the format.</summary>
internal enum IndexPhase
{
    /// <summary>The keys before its cursor.</summary>
    Building = 0,
    Complete = 1,

    /// <summary>The keys of a staged snapshot.</summary>
    Staged = 2,

    /// <summary>None. Its rows are being deleted.</summary>
    Dropped = 3,
}

/// <summary>The replicated state of one index, apart from its rows.</summary>
/// <param name="Definition">What it indexes.</param>
/// <param name="Slot">The number in the keys of its rows. Each cluster chooses its own.</param>
/// <param name="CreatedAt">The revision that added it.</param>
internal sealed record StoreIndex(IndexDefinition Definition, long Slot, long CreatedAt)
{
    public IndexPhase Phase { get; init; }

    /// <summary>Gets the revision at which it was first ready, here or on the source; 0 if it never was.</summary>
    public long ReadyAt { get; init; }

    /// <summary>Gets the key at which the build goes on; empty before its first step.</summary>
    public byte[] Cursor { get; init; } = [];

    public long Scanned { get; init; }

    public long Duplicates { get; init; }

    public long Oversized { get; init; }

    public long Unreadable { get; init; }

    public long Outdated { get; init; }

    /// <summary>Gets whether it has items whose values it does not know.</summary>
    public bool HasUnknown => Unreadable > 0 || Outdated > 0;

    public bool IsLive => Phase is IndexPhase.Building or IndexPhase.Complete;

    public bool IsEnforced => IsLive && ReadyAt > 0;

    public bool HasProblems => Duplicates > 0 || Oversized > 0 || HasUnknown;

    public bool AwaitsEnforcement => Phase == IndexPhase.Complete && ReadyAt == 0 && !HasProblems;

    /// <summary>Tells whether it has the entries of a user key.</summary>
    public bool Covers(ReadOnlySpan<byte> key) => key.StartsWith(Definition.PrefixBytes)
        && (Phase == IndexPhase.Complete || (Phase == IndexPhase.Building && key.SequenceCompareTo(Cursor) < 0));

    /// <summary>Reads <see cref="ToNumbers"/>; null if it is malformed.</summary>
    public static StoreIndex? FromNumbers(ReadOnlySpan<long> numbers) =>
        numbers is [long slot, long created, long phase, long ready, long scanned, long duplicates, long oversized,
            >= 0 and long length, .. var rest]
        && length <= rest.Length && Array.ConvertAll(rest.ToArray(), each => (byte)each) is var bytes
        && IndexDefinition.TryDecode(bytes.AsMemory(0, (int)length)) is { } definition
            ? new(definition, slot, created)
            {
                Phase = (IndexPhase)phase,
                ReadyAt = ready,
                Cursor = bytes[(int)length..],
                Scanned = scanned,
                Duplicates = duplicates,
                Oversized = oversized,
            }
            : null;

    /// <summary>Encodes it as a field of the store's metadata, which has only numbers.</summary>
    public long[] ToNumbers() =>
    [
        Slot, CreatedAt, (long)Phase, ReadyAt, Scanned, Duplicates, Oversized, Definition.Encoded.Length,
        .. Definition.Encoded, .. Cursor,
    ];
}
