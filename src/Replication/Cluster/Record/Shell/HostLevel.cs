using Replication.Cluster.Levels;
using Replication.Hosting;
using Replication.Storage.Identity;

namespace Replication.Cluster.Record.Shell;

/// <summary>Derives a host's part in the upgrade gate from its definition.</summary>
internal static class HostLevel
{
    // Long enough for a founder that was started with the others to connect and object.
    private static readonly TimeSpan FounderWait = TimeSpan.FromSeconds(2);

    /// <summary>Gets the highest level that a node with these settings agrees to.</summary>
    public static ClusterLevel Allowed(ReplicaHostOptions options) =>
        options.HoldUpgrade ? FormatLevels.Oldest : FormatLevels.Newest;

    /// <param name="definition">The host's definition, after its directory has recorded this start.</param>
    /// <param name="vote">The node's vote.</param>
    /// <param name="hasLog">Whether any group has an entry.</param>
    public static RecordSettings SettingsOf(ReplicaHostDefinition definition, CatalogVote vote, bool hasLog)
    {
        ClusterLevel allowed = Allowed(definition.Options);
        ClusterLevel founded = FoundingLevel.Read(definition.Directory.View);
        bool isNew = founded == ClusterLevel.None
            ? vote.IsFounding || !hasLog || definition.Directory.Boots.Count == 1
            : founded >= allowed;
        TimeSpan wait = founded == ClusterLevel.None ? FounderWait : TimeSpan.Zero;
        return new(allowed, isNew, wait);
    }
}
