namespace Replication;

/// <summary>How far a pass has brought the upgrades of a collection into its stored items.</summary>
public sealed record UpgradeProgress
{
    /// <summary>Gets whether the pass has been through all items, and none has failed.</summary>
    public bool IsComplete { get; init; }

    /// <summary>Gets how many items it has been through.</summary>
    public long Checked { get; init; }

    /// <summary>Gets how many it has rewritten, including those that older instances wrote afterwards.</summary>
    public long Upgraded { get; init; }

    /// <summary>Gets how many it could not rewrite. They stay as they are.</summary>
    public long Failed { get; init; }

    /// <summary>Gets the key and the reason of the last such item; null if there is none.</summary>
    public string? LastError { get; init; }

    internal static UpgradeProgress Sum(UpgradeProgress[] parts) => new()
    {
        IsComplete = parts.All(part => part.IsComplete),
        Checked = parts.Sum(part => part.Checked),
        Upgraded = parts.Sum(part => part.Upgraded),
        Failed = parts.Sum(part => part.Failed),
        LastError = parts.Select(part => part.LastError).LastOrDefault(error => error is not null),
    };
}
