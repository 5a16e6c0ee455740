using Replication.Hosting;

namespace Replication.Cluster.Purging;

/// <summary>What a round of a purge may do. Each step includes the earlier ones. The numbers are part of the wire
/// format.</summary>
internal enum PurgeStep
{
    /// <summary>Only finds the targets, the holds and the copies out of reach.</summary>
    Survey = 0,

    Purge = 1,

    /// <summary>Ends the holds of applications and backups.</summary>
    EndHolds = 2,

    /// <summary>Ends the holds of scans and links, which normally move on by themselves.</summary>
    EndAllHolds = 3,
}

/// <summary>What a <see cref="PurgeNote"/> means for the purge. The numbers are part of the wire format.</summary>
internal enum NoteState
{
    /// <summary>It is stuck, unless its text changes.</summary>
    Waiting = 0,

    /// <summary>It advances by itself.</summary>
    Working = 1,

    /// <summary>The purge must not go on without consent.</summary>
    NeedsConsent = 2,

    /// <summary>The purge cannot change it. Later rounds need not repeat it.</summary>
    Final = 3,
}

/// <summary>One round of the purge of a store or log, or its reply. It passes from the caller to a node, and from there
/// to the other nodes and to the standby. The caller keeps the targets, so any node can serve any round.</summary>
/// <param name="Store">The name.</param>
internal sealed record PurgeMessage(string Store)
{
    public PurgeStep Step { get; init; }

    public PurgeTarget[] Targets { get; init; } = [];

    public PurgeTarget[] StandbyTargets { get; init; } = [];

    /// <summary>Gets the primary's targets, which a standby must reach before it takes its own; null on a primary.
    /// </summary>
    public PurgeTarget[]? Sources { get; init; }

    /// <summary>Gets how many changes of the catalog a node must know.</summary>
    public int CatalogChanges { get; init; }

    public PurgeNote[] Notes { get; init; } = [];

    /// <summary>Gets the groups that a node is to purge, and in its reply those that it leads.</summary>
    public string[] Groups { get; init; } = [];

    // The serializer lets missing properties and the elements of arrays be null.
    public bool IsWellFormed() =>
        this is { Store.Length: > 0 and <= 128, Targets: { }, StandbyTargets: { }, Notes: { }, Groups: { } }
        && Targets.Concat(StandbyTargets).Concat(Sources ?? []).All(target => target is { Group: { } })
        && Array.TrueForAll(Notes, note => note is { Text: { } }) && Array.TrueForAll(Groups, name => name is { });
}

/// <summary>Where a group was when the purge began.</summary>
/// <param name="Group">The store, log or partition.</param>
/// <param name="HistoryId">Its history.</param>
/// <param name="Revision">Its revision, or a log's last position.</param>
/// <param name="FirstKept">A log's first position; 0 for a store.</param>
/// <param name="Index">Its last applied entry.</param>
internal sealed record PurgeTarget(string Group, long HistoryId, long Revision, long FirstKept, long Index);

/// <summary>A place that may still have the data.</summary>
internal sealed record PurgeNote(RemainingCopyKind Kind, NoteState State, string Text)
{
    public static PurgeNote Waiting(string text) => new(RemainingCopyKind.Node, NoteState.Waiting, text);

    public static PurgeNote Working(string text) => new(RemainingCopyKind.Node, NoteState.Working, text);
}
