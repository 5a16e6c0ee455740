using Replication.Cluster.Placement;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Sessions;

namespace Replication.Cluster.Record.Shell;

/// <summary>Reads and writes the catalog's Raft group from any member that holds data. Thread-safe.</summary>
internal sealed class CatalogClient(
    CatalogContext host, CatalogFounder founder, Action<IEnumerable<NodeId>> excuse, CancellationToken stopping)
{
    public static void ThrowIfFull(CatalogVerdict verdict, string name)
    {
        if (verdict is CatalogVerdict.TooManyGroups or CatalogVerdict.TooManyCreations)
        {
            throw new CatalogException(
                CatalogError.LimitReached,
                $"'{name}' cannot be created. " + (verdict == CatalogVerdict.TooManyGroups
                    ? $"The catalog holds at most {CatalogState.MaxGroups} stores, logs and partitions; delete some."
                    : $"The catalog has reached its lifetime limit of {CatalogState.MaxCreations} creations. Restore a "
                        + "backup into a new cluster to start a new catalog."));
        }
    }

    /// <summary>Runs a call that also ends when the host stops.</summary>
    public async Task<T> RunAsync<T>(Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        host.Changes.ThrowIfStopped();
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, stopping);
        try
        {
            return await call(either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new ObjectDisposedException(nameof(ReplicaHost), "The host is stopped.");
        }
    }

    /// <summary>Returns once this node has applied every change that was committed before the call.</summary>
    /// <returns>The catalog's group; null if there is none.</returns>
    public async Task<HostedGroup?> ReadAsync(CancellationToken token)
    {
        await WaitWhileAsync(() => host.Groups.Level.IsOpening, token).ConfigureAwait(false);
        if (await founder.FindAsync(mayFound: false, token).ConfigureAwait(false) is not { } catalog)
        {
            return null;
        }

        // The catalog takes a new member in shortly after the other groups.
        await WaitWhileAsync(
            () => !Holds(catalog) && host.ReferenceGroups() is { Length: > 0 } groups && groups.All(Holds), token)
            .ConfigureAwait(false);
        if (!Holds(catalog))
        {
            throw new QuorumUnavailableException(
                $"Node {host.Self} is a witness or not a member. Send catalog requests to a member that holds data.",
                RejectReason.NotLeader, catalog.Client.Status.Raft.Leader);
        }

        await WaitForLeaderAsync(catalog, token).ConfigureAwait(false);
        await WaitWhileAsync(host.IsRecovering, token).ConfigureAwait(false);
        return !host.IsRecovering() ? catalog : throw new QuorumUnavailableException(
            "The catalog has not recorded the quorum recovery yet. Repeat the call.", RejectReason.NoQuorum, host.Self);
    }

    /// <summary>Reads like <see cref="ReadAsync"/> before a change, which needs the cluster's record.</summary>
    /// <param name="leaving">The nodes that the change removes, for which the record need not wait.</param>
    /// <param name="token">Stops the wait.</param>
    /// <exception cref="CatalogException">The record waits for some nodes.</exception>
    public async Task<HostedGroup> RequireRecordAsync(IEnumerable<NodeId> leaving, CancellationToken token)
    {
        if (!host.Groups.KnownCatalog().HasRecord)
        {
            excuse(leaving);
        }

        for (long start = host.Time.GetTimestamp(); ;)
        {
            if (await ReadAsync(token).ConfigureAwait(false) is { } catalog
                && host.Groups.CatalogMachine.State.HasRecord)
            {
                return catalog;
            }

            await Task.Delay(host.Definition.Options.HeartbeatInterval, host.Time, token).ConfigureAwait(false);
            TimeSpan patience = CatalogFounder.GateTimeout
                + (host.Groups.Level.IsOpening ? host.Definition.Options.WriteTimeout : TimeSpan.Zero);
            if (host.Time.GetElapsedTime(start) > patience && !host.Groups.CatalogMachine.State.HasRecord)
            {
                throw CatalogFounder.NoRecord(founder.Gate().WaitingFor.Select(node => (long)node.Value));
            }
        }
    }

    /// <inheritdoc cref="RequireRecordAsync(IEnumerable{NodeId}, CancellationToken)"/>
    public Task<HostedGroup> RequireRecordAsync(CancellationToken token) => RequireRecordAsync([], token);

    /// <summary>Reads before a creation. Only a new name needs the record, because applications create their stores at
    /// every start.</summary>
    public async Task<HostedGroup> ReadForCreationAsync(string name, CancellationToken token) =>
        await ReadAsync(token).ConfigureAwait(false) is { } catalog && host.Groups.CatalogMachine.State is var state
        && (state.HasRecord || state.GroupsOf(name) is not [])
            ? catalog
            : await RequireRecordAsync(token).ConfigureAwait(false);

    public async Task WaitForLeaderAsync(HostedGroup group, CancellationToken token)
    {
        // A read waits for a leader only briefly, and the first election of a group may take longer.
        for (long start = host.Time.GetTimestamp(); ;)
        {
            try
            {
                await group.Client.ReadIndexForManyAsync(mayUseLease: false, token).ConfigureAwait(false);
                await group.Client.LeaveStepAsync();
                return;
            }
            catch (QuorumUnavailableException)
                when (host.Time.GetElapsedTime(start) < host.Definition.Options.ReadTimeout)
            {
                await Task.Delay(host.Definition.Options.HeartbeatInterval, host.Time, token).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Makes all changes of a store, or none, and returns whether they were made.</summary>
    public async Task<bool> ChangeAsync(string name, CatalogChange[] changes, CancellationToken token)
    {
        CatalogVerdict verdict =
            await ExecuteAsync($"'{name}'", CatalogCodec.WriteChanges(changes), token).ConfigureAwait(false);
        ThrowIfFull(verdict, name);
        return verdict == CatalogVerdict.Accepted;
    }

    /// <summary>Returns whether the commands changed the placement.</summary>
    public async Task<bool> ProposeAsync(IReadOnlyList<PlacementCommand> commands, CancellationToken token) =>
        await ExecuteAsync("the placement", CatalogMachine.CommandOf(commands), token).ConfigureAwait(false)
            == CatalogVerdict.Accepted;

    /// <summary>Renames groups and replaces the standby record, all or nothing, and returns whether it did.</summary>
    public async Task<bool> RenameAsync(CatalogChange[] renames, SetStandby record, CancellationToken token) =>
        await ExecuteAsync(
            $"'{renames[0].RenamedFrom}'", CatalogCodec.WriteChanges(renames, PlacementCodec.WriteCommands([record])),
            token).ConfigureAwait(false) == CatalogVerdict.Accepted;

    private bool Holds(HostedGroup group) => CatalogContext.MembersOf(group).Find(host.Self) is { HoldsData: true };

    // Gives up after the read timeout.
    private async Task WaitWhileAsync(Func<bool> condition, CancellationToken token)
    {
        long start = host.Time.GetTimestamp();
        while (condition() && host.Time.GetElapsedTime(start) < host.Definition.Options.ReadTimeout)
        {
            await Task.Delay(host.Definition.Options.HeartbeatInterval, host.Time, token).ConfigureAwait(false);
        }
    }

    private async Task<CatalogVerdict> ExecuteAsync(string subject, byte[] command, CancellationToken token)
    {
        HostedGroup catalog = host.Groups.Catalog!;
        ReplicatedStateMachine<CatalogMachine> machine =
            new(catalog.Client, host.Groups.CatalogMachine, host.Definition.Options.SessionTimeout);
        RequestId request = new() { Stamp = WriteStamp.Unstamped };
        StateMachineResult result = await machine.TryProposeAsync(command, request, token).ConfigureAwait(false);
        await catalog.Client.LeaveStepAsync();
        if (result.Outcome != WriteOutcome.Committed)
        {
            token.ThrowIfCancellationRequested();
            bool isRejected = result.Outcome == WriteOutcome.Rejected;
            throw new QuorumUnavailableException(
                $"The catalog did not confirm the change of {subject}: "
                    + $"{(isRejected ? result.Reason : "it may still take effect")}. Repeat the call.",
                isRejected ? result.Reason : RejectReason.NoQuorum, result.Leader);
        }

        return (CatalogVerdict)result.Result.Span[0];
    }
}
