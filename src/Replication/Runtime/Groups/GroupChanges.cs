using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Replication.Cluster.Record;
using Replication.Diagnostics;
using Replication.Groups;
using Replication.Groups.Moving;
using Replication.Groups.Scheduling;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Identity;

namespace Replication.Runtime;

/// <summary>Creates and removes groups while the host runs, on a thread of its own: those of one name in order, others
/// side by side.</summary>
/// <remarks>
/// What counts is the file in the catalog. It is durable before anything else of a new group is written, and before
/// anything of a removed one goes: a crash leaves a group that is there or one that is not, and the next start opens or
/// deletes what is missing or left.
/// </remarks>
internal sealed class GroupChanges
{
    private readonly ReplicaHostDefinition _definition;
    private readonly HostCatalog _catalog;
    private readonly HostedGroups _groups;
    private readonly HostRuntime _runtime;
    private readonly ILogger _logger;
    private readonly LoopInbox _inbox;
    private readonly StepLoop _loop;

    // The replicas that are being freed, by name. Other changes of that name wait for them.
    private readonly ConcurrentDictionary<string, TaskCompletionSource<bool>> _freeing = new(StringComparer.Ordinal);

    public GroupChanges(
        ReplicaHostDefinition definition, HostCatalog catalog, HostedGroups groups, HostRuntime runtime)
    {
        (_definition, _catalog, _groups, _runtime) = (definition, catalog, groups, runtime);
        _logger = definition.LoggerFactory.CreateLogger("Replication");
        _inbox = new LoopInbox(new MonotonicClock(definition.TimeProvider));
        _loop = new StepLoop("replication group changes", _inbox, Step, runtime.Failed);
        runtime.Faulted.Register(() => AbandonFreeing(runtime.Fault!));
    }

    public void Start() => _loop.Start();

    /// <summary>Creates a group, unless it is there already.</summary>
    /// <param name="wanted">The group, checked.</param>
    public Task CreateAsync(GroupRecord wanted) => Post(wanted.Name, () =>
    {
        Create(wanted);
        return Task.CompletedTask;
    });

    /// <summary>Creates a group that the replicated catalog lists, unless it was removed from this node. The name may
    /// be that of a removed group.</summary>
    public Task CreateListedAsync(GroupRecord wanted) => Post(wanted.Name, () =>
    {
        if (_groups.Find(wanted.Name) is { } known)
        {
            CheckSame(known.Record, wanted);
        }
        else if (!_catalog.IsRemoved(wanted.Id))
        {
            Add(wanted);
        }

        return Task.CompletedTask;
    });

    /// <summary>Founds, joins or takes back a placed group; see <see cref="PlacedRecords.Place"/>.</summary>
    /// <returns>Whether this node has a replica now.</returns>
    public async Task<bool> PlaceAsync(GroupRecord wanted)
    {
        bool isHere = false;
        await Post(wanted.Name, () =>
        {
            isHere = Place(wanted);
            return Task.CompletedTask;
        }).ConfigureAwait(false);
        return isHere;
    }

    /// <summary>Turns a running unplaced replica into a placed one, unless that was done before.</summary>
    /// <remarks>A replica that has another history than the catalog's group is left alone.</remarks>
    public async Task<bool> AdoptAsync(GroupRecord listed)
    {
        await Post(listed.Name, () =>
        {
            if (_groups.Find(listed.Name) is not { } group || (group.Id, group.Record.Kind) != (listed.Id, listed.Kind)
                || _catalog.Find(listed.Id) is not null || _runtime.PlaceOf(listed.Id).Group.IsIsolated)
            {
                return Task.CompletedTask;
            }

            if (group.Record.IdBase == listed.IdBase)
            {
                Adopt(group, _catalog.Find(listed.Name) ?? group.Record, listed.Generation);
            }
            else if (group.Client.Status.Raft.LastLogId == LogId.Zero)
            {
                // A new node has declared a restored store. Its machine would number sessions and leases differently.
                Adopt(group, listed with { Founders = Membership.None }, listed.Generation);
                return FreeAsync(group, listed.Generation, new LogId(Term.Zero, new LogIndex(1)));
            }

            return Task.CompletedTask;
        }).ConfigureAwait(false);
        return _catalog.Find(listed.Id) is not null;
    }

    /// <summary>Frees the replica of a placed group; see <see cref="FreeCommand"/>.</summary>
    /// <returns>False if the replica stays, because the request is older than its placement.</returns>
    public async Task<bool> FreeAsync(string name, GroupId id, long generation, LogId removal)
    {
        Task<bool>? freeing = null;
        await Post(name, () =>
        {
            freeing = _groups.Find(name) is { } group && group.Id == id ? FreeAsync(group, generation, removal) : null;
            return Task.CompletedTask;
        }).ConfigureAwait(false);
        return freeing is null || await freeing.ConfigureAwait(false);
    }

    /// <summary>Creates the group of the replicated catalog, unless this node has one.</summary>
    public Task CreateCatalogAsync(GroupRecord wanted) => Post(wanted.Name, () =>
    {
        if (_groups.Catalog is null)
        {
            Add(wanted);
        }

        return Task.CompletedTask;
    });

    /// <summary>Makes this node's vote on founding the replicated catalog durable.</summary>
    public Task WriteVoteAsync(CatalogVote vote) => Post(CatalogVote.FileName, () =>
    {
        OrFail(() => vote.Write(_definition.Directory.View, _definition.Directory.Incarnation));
        return Task.CompletedTask;
    });

    /// <summary>Saves the catalog's state. A host that is stopping still does so before it closes its files.</summary>
    public Task SaveAsync(SavedRecord record)
    {
        Change save = new(SavedRecord.FileName, () =>
        {
            OrFail(() => record.Write(_definition.Directory.View, _definition.Directory.Incarnation));
            return Task.CompletedTask;
        })
        { RunsWhileStopping = true };
        _inbox.Post(save);
        return save.Task;
    }

    /// <summary>Gives a group its first members; see <see cref="FoundCommand"/>.</summary>
    public Task FoundAsync(GroupRecord record, Membership founders) => Post(record.Name, () =>
    {
        if (_catalog.Find(record.Name) is { HasReplica: true, IsPlaced: false } known && known.Id == record.Id
            && _runtime.FindPlace(record.Id) is { } place)
        {
            // A log that began without a seed needs the cluster's founders at every start.
            if (known.IsSeeded != record.IsSeeded && place.Group.Status.Raft.LastLogId == LogId.Zero)
            {
                OrFail(() => _catalog.Write(known with { IsSeeded = record.IsSeeded }));
            }

            place.Loop.Inbox.Post(new FoundCommand(place.Group, founders, record.IsSeeded));
        }

        return Task.CompletedTask;
    });

    /// <summary>Removes a group. A freed one is found only by its id.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="id">Its id; default for whichever group has the name.</param>
    /// <returns>Whether it was there.</returns>
    public async Task<bool> RemoveAsync(string name, GroupId id = default)
    {
        HostedGroup? removed = null;
        bool wasDormant = false;
        await Post(name, () =>
        {
            if (_catalog.IsFreed(id))
            {
                OrFail(() => _catalog.Write(new GroupRecord(id, name, Kind: null)));
            }

            removed = _groups.Find(name) is { } found && (id == default || id == found.Id) ? found : null;
            if (removed is null && _runtime.Dormant.Find(name) is { } dormant && (id == default || id == dormant.Id))
            {
                OrFail(() => _runtime.Dormant.Remove(dormant, name));
                wasDormant = true;
            }

            return removed is null ? Task.CompletedTask : Remove(removed);
        }).ConfigureAwait(false);
        return removed is not null || wasDormant;
    }

    /// <summary>Renames a group or a freed replica, unless it has gone or another group has that name.</summary>
    public Task RenameAsync(GroupRecord old, string name) => Post(old.Name, () =>
    {
        GroupRecord? known = _catalog.Find(old.Id) ?? _catalog.Find(old.Name);
        if (_groups.Find(old.Name) is { } group && group.Id == old.Id && _groups.Find(name) is null)
        {
            HostedGroup next = group.As((known?.Id == old.Id ? known : group.Record) with { Name = name });
            OrFail(() => _catalog.Write(next.Record));
            _groups.Remove(group);
            _runtime.Rename(next, new(old.Name, $"Group '{old.Name}' was removed from this node."));
            _groups.Add(next);
        }
        else if (known is { IsFreed: true })
        {
            OrFail(() => _catalog.Write(known with { Name = name }));
        }

        return Task.CompletedTask;
    });

    public void ThrowIfStopped() => _runtime.ThrowIfStopped();

    /// <summary>Ends what was begun, and refuses the rest: the host is stopped.</summary>
    /// <returns>Completes when the thread has ended.</returns>
    public async Task StopAsync()
    {
        await _loop.StopAsync().ConfigureAwait(false);
        _inbox.Close(items => Step(items));
        AbandonFreeing(new ObjectDisposedException(nameof(ReplicaHost), "The host is stopped."));
    }

    private Task Post(string name, Func<Task> change)
    {
        Change item = new(name, () =>
            _freeing.TryGetValue(name, out var freeing) ? PostAfterAsync(freeing.Task, name, change) : change());
        _inbox.Post(item);
        return item.Task;
    }

    private async Task PostAfterAsync(Task earlier, string name, Func<Task> change)
    {
        await earlier.ConfigureAwait(false);
        await Post(name, change).ConfigureAwait(false);
    }

    private Instant Step(InboxItem? items)
    {
        List<Change> changes = [];
        for (InboxItem? item = items; item is not null; item = item.Next)
        {
            changes.Add((Change)item);
        }

        IGrouping<string, Change>[] names = [.. changes.GroupBy(change => change.Name, StringComparer.Ordinal)];
        DiskWork.Run(names.Length, at =>
        {
            foreach (Change change in names[at])
            {
                change.Run(_runtime);
            }
        });
        return Instant.Never;
    }

    private void Create(GroupRecord wanted)
    {
        if (_groups.Find(wanted.Name) is { } known)
        {
            CheckSame(known.Record, wanted);
            if (_catalog.Find(wanted.Name) is null)
            {
                // From now on it needs no definition.
                OrFail(() => _catalog.Write(known.Record));
            }

            return;
        }

        if (_catalog.Find(wanted.Name) is { IsRemoved: true })
        {
            throw new GroupRemovedException(
                wanted.Name,
                $"Group '{wanted.Name}' was removed from this node, and its name cannot be reused: other nodes may "
                    + "still have the old group, whose log would mix with the new one. Choose another name.");
        }

        if (_runtime.Dormant.Find(wanted.Name) is null && _groups.MemoryRefusal(wanted.Name) is { } refusal)
        {
            throw new CatalogException(CatalogError.LimitReached, refusal);
        }

        Add(wanted);
    }

    private void Adopt(HostedGroup group, GroupRecord known, long generation)
    {
        GroupRecord record = PlacedRecords.Adopt(known, generation);
        OrFail(() => _catalog.Write(record));
        GroupPlace place = _runtime.PlaceOf(group.Id);
        place.Loop.Inbox.Post(new AdoptCommand(place.Group, record, () => group.Adopted(record)));
    }

    private bool Place(GroupRecord wanted)
    {
        GroupRecord? known = _catalog.Find(wanted.Id);
        if (_catalog.IsRemoved(wanted.Id) || PlacedRecords.Place(known, wanted) is not { } record)
        {
            return false;
        }

        if (known is not null && (known.Name != wanted.Name || (!known.IsFreed && _groups.Find(known.Name) is null
            && _runtime.FindPlace(known.Id) is not null)))
        {
            // It is being renamed.
            return false;
        }

        if (_groups.Find(wanted.Name) is not { } live)
        {
            Add(record);
            return true;
        }

        CheckSame(live.Record, wanted);
        if (known is not null && record != known)
        {
            OrFail(() => _catalog.Write(record));
        }

        return true;
    }

    private async Task<bool> FreeAsync(HostedGroup group, long generation, LogId removal)
    {
        TaskCompletionSource<bool> ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
        GroupPlace place = _runtime.PlaceOf(group.Id);
        GroupRecord record = _catalog.Find(group.Id) ?? group.Record;
        _freeing[group.Name] = ended;
        place.Loop.Inbox.Post(new FreeCommand(place.Group, record, generation, removal, _definition.Directory.View)
        {
            Save = _catalog.Write,
            Close = () =>
            {
                _groups.Remove(group);
                group.EndStreams(GroupRemovedException.Moved(group.Name));
                _runtime.Close(group.Id);
            },
            Ended = (isFreed, error) =>
            {
                if (error is not null)
                {
                    // The entry stays, so that the group cannot return before the next start has finished the work.
                    ended.TrySetException(HostErrors.For(error));
                    return;
                }

                _freeing.TryRemove(group.Name, out _);
                ended.TrySetResult(isFreed);
            },
        });
        if (!await ended.Task.ConfigureAwait(false))
        {
            return false;
        }

        _logger.ReplicaFreed(group.Name, _definition.Options.NodeId.Value);
        return true;
    }

    private void AbandonFreeing(Exception error)
    {
        foreach (TaskCompletionSource<bool> freeing in _freeing.Values)
        {
            freeing.TrySetException(HostErrors.For(error));
        }
    }

    private void Add(GroupRecord wanted)
    {
        CheckRoom(wanted.Name);
        _runtime.Dormant.CheckCreation(wanted);
        if (_catalog.Claim(wanted.Id, wanted.Name) is var owner && owner != wanted.Name)
        {
            throw new ArgumentException(
                $"The groups '{owner}' and '{wanted.Name}' have the same identity {wanted.Id}; choose another name.",
                nameof(wanted));
        }

        IStateMachine? own = wanted.IsCatalog ? _groups.CatalogMachine
            : wanted.Kind == GroupKind.StateMachine ? _groups.NewMachine(wanted.Name, wanted.StateMachineType)
            : null;
        OrFail(() =>
        {
            _catalog.Write(wanted);
            HostedGroup group = _groups.Open(wanted, own);
            _runtime.Add(group);
            _groups.Add(group);
            if (_runtime.Fault is { } fault)
            {
                // The host may have ended the subscriptions of all that it knew just before.
                group.EndStreams(HostErrors.For(fault));
            }
        });
    }

    private Task Remove(HostedGroup group)
    {
        OrFail(() => _catalog.Write(new GroupRecord(group.Id, group.Name, Kind: null)));
        _groups.Remove(group);
        GroupRemovedException removal = new(group.Name, $"Group '{group.Name}' was removed from this node.");
        group.EndStreams(removal);
        _runtime.Metrics.GroupRemoved();
        return _runtime.RemoveAsync(group, removal);
    }

    private static void CheckSame(GroupRecord known, GroupRecord wanted)
    {
        if (known.Kind != wanted.Kind || known.StateMachineType != wanted.StateMachineType)
        {
            throw new ArgumentException(
                $"Group '{known.Name}' already exists as {known.Kind} '{known.StateMachineType}', not as {wanted.Kind} "
                    + $"'{wanted.StateMachineType}'.",
                nameof(wanted));
        }

        if (known.Id != wanted.Id)
        {
            throw new ArgumentException(
                $"Group '{known.Name}' already exists"
                    + (known.IsFromCatalog ? " in the cluster's catalog." : " with different initial members."),
                nameof(wanted));
        }
    }

    private void CheckRoom(string name)
    {
        long free = _definition.Directory.View.GetFreeBytes();
        if (free < _definition.Options.DiskReserveBytes)
        {
            throw new ReplicationException(
                $"Group '{name}' was not created: the disk has {free} bytes left, less than the reserve of "
                    + $"{_definition.Options.DiskReserveBytes}.");
        }
    }

    // From its first write on a change is there or not, and only the next start can tell.
    private void OrFail(Action change)
    {
        try
        {
            change();
        }
        catch (Exception error)
        {
            _runtime.Failed(error);
            throw HostErrors.For(error);
        }
    }

    private sealed class Change(string name, Func<Task> change) : InboxItem
    {
        private readonly TaskCompletionSource<Task> _source = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public string Name => name;

        public bool RunsWhileStopping { get; init; }

        public Task Task => _source.Task.Unwrap();

        public void Run(HostRuntime runtime)
        {
            try
            {
                if (!RunsWhileStopping || runtime.Fault is not null)
                {
                    runtime.ThrowIfStopped();
                }

                _source.SetResult(change());
            }
            catch (Exception error)
            {
                // The top of the work: whoever asked for it gets the error.
                _source.SetException(error);
            }
        }
    }
}
