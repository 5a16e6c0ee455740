using Replication.Backup;
using Replication.Backup.Shell;
using Replication.Cluster.Levels;
using Replication.Cluster.Placement.Shell;
using Replication.Cluster.Record.Shell;
using Replication.Cluster.Standby.Shell;
using Replication.Groups.Shell;
using Replication.Invoking.Routing;
using Replication.Runtime;
using Replication.Runtime.Scrubbing;

namespace Replication.Hosting;

/// <summary>Builds, starts and stops the parts behind a <see cref="ReplicaHost"/>.</summary>
internal sealed class RunningHost : IAsyncDisposable
{
    // One close for all who ask: a second that ended early would unlock the directory while the first still writes.
    private readonly Lazy<Task> _closed;

    private RunningHost(
        ReplicaHostDefinition definition, HostedGroups groups, HostRuntime runtime, GroupChanges changes,
        HostCatalog records)
    {
        (Definition, Groups, Runtime, Changes) = (definition, groups, runtime, changes);
        _closed = new Lazy<Task>(CloseAsync);
        Control = new(
            new(definition, records, groups, changes, definition.LoggerFactory.CreateLogger("Replication")), runtime);
        HostPlacement placement = Control.Placement;
        StandbyAgent standby = Control.Standby.Agent;
        BackupSource = new HostBackupSource(
            groups, runtime.Dormant, definition.Directory, Control.Calls, placement, () => standby.FollowedAt);
        Control.Purge.Schedule = () => Backups?.Status;
        Router = new(definition, groups, runtime.Dormant, placement, BackupSource, () => IsStopping);
    }

    public ReplicaHostDefinition Definition { get; }

    public HostedGroups Groups { get; }

    public HostRuntime Runtime { get; }

    public GroupChanges Changes { get; }

    public ControlPlane Control { get; }

    public GroupRouter Router { get; }

    /// <summary>Gets what exports this node's own groups.</summary>
    public HostBackupSource BackupSource { get; }

    /// <summary>Gets what exports the groups of the whole cluster.</summary>
    public ClusterBackupSource AllGroups => new(BackupSource, Router, Control.Placement, Definition.Options);

    public HostBackups? Backups { get; private set; }

    public bool IsStopping => _closed.IsValueCreated;

    /// <inheritdoc cref="ReplicaHost.StartAsync"/>
    public static async Task<RunningHost> StartAsync(
        ReplicaHostDefinition definition, CancellationToken cancellationToken)
    {
        HostRuntime? runtime = null;
        try
        {
            HostStartup.Check(definition);
            NodeFiles files = HostStartup.WrapFiles(definition);
            HostEncryption? encryption = await HostEncryption.OpenAsync(
                definition, new StorageConversion(definition, cancellationToken).RunAsync, cancellationToken)
                .ConfigureAwait(false);
            HostCatalog catalog = new(definition.Directory);
            HostedGroups groups = new(definition, catalog);
            runtime = HostStartup.CreateRuntime(definition, catalog, groups);
            runtime.Changes = new GroupChanges(definition, catalog, groups, runtime);
            definition.Directory.Failed = runtime.Failed;
            runtime.Encryption = encryption;
            RunningHost host = new(definition, groups, runtime, runtime.Changes, catalog);
            runtime.Faulted.UnsafeRegister(static state => ((RunningHost)state!).EndSubscriptions(), host);
            host.Control.Agent.CheckFounders(
                groups.All.Where(group => !CatalogContext.HasLog(group)).Select(g => g.Record));
            if (groups.Level.Promised != ClusterLevel.None)
            {
                // After the promise, no group may get a log before it has a record.
                DeclaredGroups.Save(groups, catalog);
            }

            await runtime.StartAsync(cancellationToken).ConfigureAwait(false);
            DeclaredGroups.Save(groups, catalog);
            if (definition.Options.Backup.IsEnabled && !definition.Directory.Self.IsWitness)
            {
                host.Backups = new(definition, host.NodeFor(definition.Options.Backup), runtime);
            }

            files.MayWait = () => !host.IsStopping && runtime.Fault is null;
            runtime.StartScrub(files);
            StandbyMetrics.Observe(runtime.Metrics, host.Control.Standby.Agent);
            host.Control.Start();
            return host;
        }
        catch
        {
            IAsyncDisposable opened = runtime is null ? definition.Transport : runtime;
            await opened.DisposeAsync().ConfigureAwait(false);
            definition.Directory.Dispose();
            throw;
        }
    }

    public ScheduledNode NodeFor(BackupScheduleOptions schedule) =>
        new(Definition, Groups, Control.Placement, AllGroups, schedule.GroupNames)
        {
            Keys = Runtime.Encryption?.Keys,
            Guard = Runtime.Links.Guard,
        };

    public ValueTask DisposeAsync() => new(_closed.Value);

    private async Task CloseAsync()
    {
        try
        {
            await Definition.Producers.StopAsync().ConfigureAwait(false);
            if (Backups is not null)
            {
                await Backups.DisposeAsync().ConfigureAwait(false);
            }

            await Control.DisposeAsync().ConfigureAwait(false);
            await Runtime.DisposeAsync().ConfigureAwait(false);
        }
        finally
        {
            Groups.End(new ObjectDisposedException(nameof(ReplicaHost), "The host is stopped."));
        }

        Definition.Directory.Dispose();
    }

    private void EndSubscriptions() => Groups.End(HostErrors.For(Runtime.Fault!));
}
