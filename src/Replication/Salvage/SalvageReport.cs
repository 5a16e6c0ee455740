using Replication.Hosting;

namespace Replication.Salvage;

/// <summary>What a salvage saved.</summary>
/// <param name="Identity">The identity of the new directory.</param>
/// <param name="Groups">The groups, by name.</param>
/// <param name="Warnings">Damage in the files that all groups share.</param>
internal sealed record SalvageReport(
    NodeIdentity Identity, IReadOnlyList<GroupReport> Groups, IReadOnlyList<string> Warnings);

/// <summary>What was saved of one group. Without losses, it has all the keys or records that the node had.</summary>
internal sealed class GroupReport(string name)
{
    public string Name => name;

    /// <summary>Gets or sets whether the group was written anew, without its history and client sessions.</summary>
    public bool IsRebuilt { get; set; }

    public List<Loss> Losses { get; } = [];

    /// <summary>Gets when the lost entries were written.</summary>
    public List<string> Warnings { get; } = [];
}

/// <summary>Data that may differ from what was committed. Without keys or positions, it is the whole group.</summary>
internal sealed record Loss(LossKind Kind)
{
    public KeyRange? Keys { get; init; }

    public (long First, long Last)? Positions { get; init; }
}

internal enum LossKind
{
    /// <summary>The keys or records are missing.</summary>
    Missing,

    /// <summary>Keys may be missing, out of date or back from deletion.</summary>
    Rows,

    /// <summary>A later write depended on lost data, and may have had another result.</summary>
    Dependent,

    /// <summary>Log entries may be lost, and nothing tells what they changed.</summary>
    Writes,

    /// <summary>Leases or the state of links may be out of date.</summary>
    Metadata,

    /// <summary>The keys have a new lease in place of one that is lost.</summary>
    Lease,

    /// <summary>The node has no complete replica of this placed group.</summary>
    Elsewhere,
}
