using Replication.Cluster.Record;
using Replication.Cluster.Record.Shell;
using Replication.Errors;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Levels.Legacy.Shell;

/// <summary>Keeps placement out of the catalog while any member runs release 0.2 or may go back to it.</summary>
internal sealed class PlacementGate(CatalogContext host, StoreSurvey survey)
{
    /// <summary>Asks every member, unless the catalog or a store proves the upgrade. Writes nothing.</summary>
    /// <exception cref="CatalogException">A member did not agree.</exception>
    public async Task RequireAsync(CancellationToken token)
    {
        if (host.UsesPlacement
            || (host.Groups.Catalog is { } catalog && host.Groups.Upgraded.FindMissing(catalog) is null))
        {
            return;
        }

        Dictionary<NodeId, StoreReport> reports = await survey.RunAsync("", IsDecided, token).ConfigureAwait(false);
        string[] obstacles =
        [
            .. from node in host.Nodes()
               let report = reports.GetValueOrDefault(node)
               where report is not { HoldsUpgrade: false }
               select report is null
                   ? $"Node {node} is unreachable or runs an older release: start or upgrade it."
                   : $"Node {node} holds the upgrade: restart it without HoldUpgrade, and with revisions enabled.",
        ];
        if (obstacles.Length > 0)
        {
            throw new CatalogException(
                CatalogError.MembersNotReady,
                $"The first use of placement needs every member to run release 0.3. {string.Join(' ', obstacles)}");
        }
    }

    private bool IsDecided(Dictionary<NodeId, StoreReport> reports, TimeSpan elapsed) =>
        elapsed > StoreSurvey.Patience || host.Nodes().All(reports.ContainsKey);
}
