using Harness.Operations.Clients;

namespace Harness.Operations;

/// <summary>Everything that the steps of a run act on.</summary>
internal sealed class Deployment
{
    public const string StandbyName = "west";

    private int _names;

    public required Shell Shell { get; init; }

    public required Secrets Secrets { get; init; }

    /// <summary>Gets the primary cluster. It is the primary again at the end of every step.</summary>
    public required Site East { get; init; }

    /// <summary>Gets the standby; null if no step needs a link.</summary>
    public required Site? West { get; init; }

    public required Doctor Doctor { get; init; }

    public required Losses Losses { get; init; }

    public required Application Application { get; init; }

    /// <summary>Gets the intended replica count of each placed store.</summary>
    public Dictionary<string, int> Replicas { get; } = new() { [Names.Partitioned] = 3 };

    public IReadOnlyList<Site> Sites => West is null ? [East] : [East, West];

    /// <summary>Gets or sets the number of backups that were restored and compared.</summary>
    public int Restores { get; set; }

    /// <summary>Selects the findings about a standby that has one node, and copies only some stores.</summary>
    public static bool IsIntended(Site site, Finding finding) => finding.Kind switch
    {
        "no-fault-tolerance" => site.Name == StandbyName,
        "unprotected-group" => !finding.Groups.Select(Names.StoreOf).Intersect(Names.Linked).Any(),
        _ => false,
    };

    /// <summary>Makes a name for a store, region or cluster that the run has not used.</summary>
    public string NewName(string prefix) => $"{prefix}{++_names}";
}
