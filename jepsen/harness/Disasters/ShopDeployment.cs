using Harness.Disasters.Checks;
using Harness.Disasters.Clients;
using Harness.Operations;

namespace Harness.Disasters;

/// <summary>Everything that the steps of a run act on.</summary>
internal sealed class ShopDeployment
{
    public const string BackupSchedule =
        $"--backup-to {Names.Backups} --backup-interval 10s --backup-full-interval 1min --backup-keep 10";

    private int _names;

    public required Shell Shell { get; init; }

    public required Secrets Secrets { get; init; }

    public required Network Network { get; init; }

    public required DataRegion East { get; init; }

    public required DataRegion West { get; init; }

    public required Site Arbiter { get; init; }

    public required string ArbiterRoute { get; init; }

    public required Doctor Doctor { get; init; }

    public required Customers Customers { get; init; }

    public OrderLedger Ledger => Customers.Ledger;

    public HandoverCheck Handovers { get; } = new(Network.East);

    public TakeoverCheck Takeovers { get; } = new();

    public DeletionCheck Deletions { get; } = new();

    public ImportCheck Imports { get; } = new();

    public QueueCheck Queue { get; } = new();

    public IReadOnlyList<DataRegion> Regions => [East, West];

    /// <summary>Gets the primary, as far as the operator knows.</summary>
    public DataRegion Primary { get => field ?? East; private set; }

    public DataRegion Standby => OtherThan(Primary);

    /// <summary>Gets or sets the number of commands that were killed before they had ended.</summary>
    public int Interruptions { get; set; }

    /// <summary>Gets or sets the name of the links of the orders and their events. An adopted link keeps its own.
    /// </summary>
    public string LinkName { get; set; } = "standby";

    public DataRegion OtherThan(DataRegion region) => region == East ? West : East;

    /// <summary>Notes that a region is the primary now, which may be so already.</summary>
    public void NotePrimary(DataRegion region)
    {
        if (region != Primary)
        {
            Primary = region;
            Handovers.Allow();
        }
    }

    /// <summary>Gives both regions the settings of the pair, from their next start.</summary>
    public void Pair(DataRegion firstPrimary)
    {
        foreach (DataRegion region in Regions)
        {
            region.Site.Options = $"{BackupSchedule} --standby-primary {firstPrimary.Site.Id} "
                + $"--standby-clusters {East.Site.Id}={East.Routes};{West.Site.Id}={West.Routes} "
                + $"--standby-arbiter {ArbiterRoute}";
        }
    }

    /// <summary>Makes a name for a store or directory that the run has not used.</summary>
    public string NewName(string prefix) => $"{prefix}{++_names}";
}
