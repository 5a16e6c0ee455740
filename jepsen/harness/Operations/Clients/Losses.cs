using System.Text.Json;

namespace Harness.Operations.Clients;

/// <summary>The losses that the product has reported during the current step.</summary>
internal sealed class Losses
{
    private readonly List<(string Group, DateTimeOffset From, DateTimeOffset Until)> _periods = [];
    private readonly HashSet<(string Store, string Write)> _listed = [];

    /// <summary>Adds that a group or a whole store has lost the writes from some time until now.</summary>
    public void AddPeriod(string group, DateTimeOffset from) => _periods.Add((group, from, DateTimeOffset.UtcNow));

    /// <summary>Adds the result of <c>replication recover</c>.</summary>
    public void AddRecovery(JsonElement plan)
    {
        // A group without a survivor has no time. Its loss is reported when it is filled.
        foreach (JsonElement group in plan.GetProperty("groups").EnumerateArray())
        {
            if (group.GetProperty("writtenUnixTimeMs").GetInt64() is > 0 and var time)
            {
                AddPeriod(group.GetProperty("group").GetString()!, DateTimeOffset.FromUnixTimeMilliseconds(time));
            }
        }
    }

    /// <summary>Adds a key or record that a divergence report lists.</summary>
    public void AddListed(string store, string write) => _listed.Add((store, write));

    public bool Covers(string group, string write, DateTimeOffset began, DateTimeOffset acknowledged) =>
        _listed.Contains((Names.StoreOf(group), write))
        || _periods.Any(period => (period.Group == group || period.Group == Names.StoreOf(group))
            && acknowledged >= period.From && began <= period.Until);

    public void Clear()
    {
        _periods.Clear();
        _listed.Clear();
    }
}
