namespace Replication.Geo.State;

/// <summary>How far a restored copy has come. The numbers are sent.</summary>
internal enum RestorePhase
{
    Loading = 1,

    /// <summary>The group has all pages, but does not serve.</summary>
    Loaded = 2,

    Open = 3,

    /// <summary>A recovery has emptied or filled the group, so it serves other content.</summary>
    Replaced = 4,
}

/// <summary>A request to a restored copy, which is harmless to repeat. An empty one only reads the status.</summary>
/// <param name="ContentId">Must be the one that the group was created for.</param>
internal sealed record RestoreStep(long ContentId)
{
    /// <summary>Gets where the page starts. It is stored only if that is where the group continues.</summary>
    public ReadOnlyMemory<byte> From { get; init; }

    /// <summary>Gets encoded <see cref="ShippedChange"/>s.</summary>
    public ReadOnlyMemory<byte> Page { get; init; }

    /// <summary>Gets the progress after the page; null if there is no page.</summary>
    public SeedProgress? Seed { get; init; }

    /// <summary>Gets whether a loaded group starts to serve.</summary>
    public bool Opens { get; init; }
}

/// <summary>The state of a restored copy.</summary>
/// <param name="Phase">The phase.</param>
/// <param name="Next">Where the next page starts; empty for the first.</param>
internal sealed record RestoreStatus(RestorePhase Phase, ReadOnlyMemory<byte> Next = default)
{
    /// <summary>Gets why the step may have had no effect.</summary>
    public string? Problem { get; init; }
}
