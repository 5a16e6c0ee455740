namespace Replication;

/// <summary>Bounds the first member of an index for which a lookup has no value. With either bound, items in which
/// that member is null are left out.</summary>
public sealed record IndexRange
{
    /// <summary>Gets the lowest value; null for no bound.</summary>
    public object? From { get; init; }

    /// <summary>Gets whether <see cref="From"/> itself is left out.</summary>
    public bool ExcludesFrom { get; init; }

    /// <summary>Gets the value at which the range ends; null for no bound.</summary>
    public object? To { get; init; }

    /// <summary>Gets whether <see cref="To"/> itself is included.</summary>
    public bool IncludesTo { get; init; }
}
