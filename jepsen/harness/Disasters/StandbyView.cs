using System.Text.Json;
using Harness.Operations;
using KvProcesses.Processes;

namespace Harness.Disasters;

/// <summary>The output of <c>replication standby status --json</c>.</summary>
internal sealed record StandbyView(
    string? Role, bool AcceptsWrites, bool FailingBack, bool AutomaticFailover, double? RpoMs, string[] Problems,
    StandbyView.Group[] Groups)
{
    public KeptCopy[] KeptCopies { get; init; } = [];

    public bool WaitsForOperator => Role == "standby"
        && Problems.Any(problem => problem.Contains("to accept the loss", StringComparison.Ordinal));

    public bool Writes => this is { Role: "primary", AcceptsWrites: true };

    public bool Follows => this is { Role: "standby", FailingBack: false, Problems: [] };

    /// <summary>Asks a region, and notes the RPO of a standby. After a failure, the view has no role.</summary>
    public static async Task<StandbyView> OfAsync(DataRegion region, Shell shell)
    {
        DateTimeOffset asked = DateTimeOffset.UtcNow;
        ProgramResult result = await shell.QueryAsync(region.Site.CommandOf("standby status --json"));
        StandbyView view = Site.Rows(result.Output) is [var json]
            ? json.Deserialize<StandbyView>(JsonSerializerOptions.Web)!
            : new(null, false, false, false, null, [result.Error.Trim()], []);
        if (view is { Role: "standby", RpoMs: { } rpo } && asked.AddMilliseconds(-rpo) > region.HasAllUntil)
        {
            region.HasAllUntil = asked.AddMilliseconds(-rpo);
        }

        return view;
    }

    public override string ToString() =>
        $"{Role ?? "without a role"}, {(AcceptsWrites ? "accepts" : "refuses")} writes, automatic failover "
        + $"{(AutomaticFailover ? "on" : "off")}. "
        + string.Join(' ', Groups.Where(group => group.State != "copied" || group.Problem is not null)
            .Select(group => $"'{group.Name}' is {group.State}. {group.Problem}").Concat(Problems));

    internal sealed record Group(string Name, string State, string? Problem);

    internal sealed record KeptCopy(string Name, string Store);
}
