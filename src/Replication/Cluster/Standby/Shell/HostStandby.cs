using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Groups.Shell;
using Replication.Hosting;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Runs a host's standby agent once the cluster has the level for it. Thread-safe.</summary>
internal sealed class HostStandby
{
    private readonly HostStandbyNode _node;
    private readonly PublishSignal _catalogChanged = new();

    public HostStandby(HostStandbyNode node, ReplicaHostDefinition definition)
    {
        _node = node;
        ReplicaHostOptions options = definition.Options;
        Agent = new(node, SettingsOf(definition), options.Standby.ForwardToPrimary, options.ClusterName);
    }

    public StandbyAgent Agent { get; }

    /// <summary>Call it whenever the catalog may have changed. Never blocks.</summary>
    public void CatalogChanged()
    {
        Agent.Refresh();
        _catalogChanged.Raise();
    }

    public async Task RunAsync(CancellationToken stopping)
    {
        for (Task changed = _catalogChanged.Next(); !_node.IsReady; changed = _catalogChanged.Next())
        {
            await changed.WaitAsync(stopping).ConfigureAwait(false);
        }

        await Agent.RunAsync(stopping).ConfigureAwait(false);
    }

    /// <inheritdoc cref="StandbyAgent.CallAsync"/>
    public async ValueTask<ReadOnlyMemory<byte>> CallAsync(
        ReadOnlyMemory<byte> message, LinkCaller caller, CancellationToken cancellationToken)
    {
        try
        {
            await _node.RequireReadyAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (LinkException error)
        {
            return StandbyMessage.Of(error).Encode();
        }

        return await Agent.CallAsync(message, caller, cancellationToken).ConfigureAwait(false);
    }

    /// <exception cref="ArgumentException">A founder's settings do not say which cluster is its own.</exception>
    private StandbySettings? SettingsOf(ReplicaHostDefinition definition)
    {
        StandbyOptions options = definition.Options.Standby;
        if (!options.IsEnabled)
        {
            return null;
        }

        Uri[] members = [.. definition.Directory.Members.Select(member => member.Address)];
        string? own = options.Clusters.Keys.FirstOrDefault(name => name == definition.Options.ClusterName
                || (Guid.TryParse(name, out Guid id) && id == definition.Options.ClusterId))
            ?? options.Clusters.Keys.FirstOrDefault(name => options.AddressOf(name).Endpoints.Intersect(members).Any());
        if (own is null)
        {
            return _node.Record is { Pair: not 0 } || definition.Directory.Founders.Count == 0 ? null
                : throw new ArgumentException(
                    $"Standby:Clusters names {string.Join(" and ", options.Clusters.Keys)}, but neither is this "
                    + "cluster's name or id, or lists one of its addresses "
                    + $"({string.Join(", ", members.AsEnumerable())}).",
                    nameof(definition));
        }

        return new(options.DefinitionFor(own), IsPrimary: own == options.Primary)
        {
            Name = NameOf(own),
            PeerName = NameOf(options.Clusters.Keys.First(name => name != own)),
        };

        static string? NameOf(string key) => Guid.TryParse(key, out _) ? null : key;
    }
}
