using Replication.Errors;
using Replication.Groups.Scheduling;
using Replication.Groups.Shell;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Identity;

namespace Replication.Hosting;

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
    private readonly LoopInbox _inbox;
    private readonly StepLoop _loop;

    public GroupChanges(
        ReplicaHostDefinition definition, HostCatalog catalog, HostedGroups groups, HostRuntime runtime)
    {
        (_definition, _catalog, _groups, _runtime) = (definition, catalog, groups, runtime);
        _inbox = new LoopInbox(new MonotonicClock(definition.TimeProvider));
        _loop = new StepLoop("replication group changes", _inbox, Step, runtime.Failed);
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
        OrFail(() => vote.Write(_definition.Directory.Files, _definition.Directory.Incarnation));
        return Task.CompletedTask;
    });

    /// <summary>Removes a group.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="id">Its id; default for whichever group has the name.</param>
    /// <returns>Whether it was there.</returns>
    public async Task<bool> RemoveAsync(string name, GroupId id = default)
    {
        HostedGroup? removed = null;
        await Post(name, () =>
        {
            removed = _groups.Find(name) is { } found && (id == default || id == found.Id) ? found : null;
            return removed is null ? Task.CompletedTask : Remove(removed);
        }).ConfigureAwait(false);
        return removed is not null;
    }

    public void ThrowIfStopped() => _runtime.ThrowIfStopped();

    /// <summary>Ends what was begun, and refuses the rest: the host is stopped.</summary>
    /// <returns>Completes when the thread has ended.</returns>
    public async Task StopAsync()
    {
        await _loop.StopAsync().ConfigureAwait(false);
        _inbox.Close(items => Step(items));
    }

    private Task Post(string name, Func<Task> change)
    {
        Change item = new(name, change);
        _inbox.Post(item);
        return item.Task;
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

        if (_catalog.Find(wanted.Name) is not null)
        {
            throw new GroupRemovedException(
                wanted.Name,
                $"Group '{wanted.Name}' was removed from this node, and its name cannot be reused: other nodes may "
                    + "still have the old group, whose log would mix with the new one. Choose another name.");
        }

        Add(wanted);
    }

    private void Add(GroupRecord wanted)
    {
        CheckRoom(wanted.Name);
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
        long free = _definition.Directory.Files.GetFreeBytes();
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

        public Task Task => _source.Task.Unwrap();

        public void Run(HostRuntime runtime)
        {
            try
            {
                runtime.ThrowIfStopped();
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
