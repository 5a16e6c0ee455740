using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Replication.Cluster.Levels.Gates;
using Replication.Cluster.Record;
using Replication.Groups.Resources;
using Replication.Hosting;
using Replication.Kv.Duties;
using Replication.Kv.Machine;
using Replication.Log.Machine;
using Replication.Primitives;
using Replication.Sessions;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Identity;
using Replication.Storage.Snapshots;

namespace Replication.Runtime;

/// <summary>The groups of a host by name; opens their state machines. Callable from any thread.</summary>
internal sealed class HostedGroups : IDisposable
{
    private readonly ReplicaHostDefinition _definition;
    private readonly MemoryBudget _memory;
    private readonly KeyValueEngineOptions _engineOptions;
    private readonly SegmentRecordLogFactory _values = new();
    private readonly ConcurrentDictionary<string, HostedGroup> _groups = new(StringComparer.Ordinal);
    private readonly Lock _namesGate = new();
    private readonly SessionTableTurn _sessionsTurn;
    private readonly ResultCache _largeResults;

    // Includes the machines of removed groups, which are disposed and still hold their old state.
    private readonly ConditionalWeakTable<IStateMachine, string> _machineOwners = [];
    private IReadOnlyList<string>? _names;
    private volatile HostedGroup? _catalog;
    private int _version;

    /// <summary>Opens the state machines of all groups, defined or created, at their newest checkpoints.</summary>
    /// <param name="definition">The defined groups.</param>
    /// <param name="catalog">The groups that were created or removed while a host ran.</param>
    public HostedGroups(ReplicaHostDefinition definition, HostCatalog catalog)
    {
        _definition = definition;
        Floors = EpochFloors.Read(definition.Directory.View);
        _memory = new MemoryBudget(definition.Options);
        _sessionsTurn = new(_memory.Sessions);
        _largeResults = new(_memory.ResultCacheBytes);
        _engineOptions = _memory.CreateEngineOptions(definition.Engines);
        _engineOptions.IsRepairedByOwner = definition.Engines is LsmEngineFactory;
        (Level.Promised, Level.Recorded) = (catalog.Vote.Level, catalog.Saved.Catalog.Level);
        KnownCatalog = () => catalog.Saved.Catalog;
        GroupRecord[] records = [.. DeclaredGroups.RecordsOf(definition, catalog).Where(record => !LacksCode(record))];
        foreach (GroupRecord record in records.Where(record => definition.StateMachines.ContainsKey(record.Name)))
        {
            Claim(definition.StateMachines[record.Name], record.Name);
        }

        Kinds = new GroupKindCheck(definition, records.Where(record => catalog.Find(record.Name) is null));
        try
        {
            // The user's machines are opened one after the other: they may know of each other.
            ILookup<bool, GroupRecord> isOwn = records.ToLookup(record => record.Kind == GroupKind.StateMachine);
            GroupRecord[] engines = [.. isOwn[false]];
            DiskWork.Run(engines.Length, at => Add(Open(engines[at], own: null)));
            foreach (GroupRecord record in isOwn[true])
            {
                Add(Open(record, definition.StateMachines.TryGetValue(record.Name, out IStateMachine? own)
                    ? own
                    : NewMachine(record.Name, record.StateMachineType)));
            }

            if (catalog.Replicated is { } replicated)
            {
                Add(Open(replicated, CatalogMachine));
            }
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public MemoryBudget Memory => _memory;

    public EpochFloors Floors { get; }

    public NodeLevel Level { get; } = new();

    /// <summary>Gets or sets what reads the newest state that the node has saved, applied or heard of.</summary>
    public Func<CatalogState> KnownCatalog { get; set; }

    /// <summary>Gets a number that changes whenever a group is added or removed.</summary>
    public int Version => Volatile.Read(ref _version);

    /// <summary>Gets the checked kinds of the defined groups.</summary>
    public GroupKindCheck Kinds { get; }

    /// <summary>Gets the state machine of <see cref="Catalog"/>, which is empty until that exists.</summary>
    public CatalogMachine CatalogMachine { get; } = new();

    /// <summary>Gets the group of the replicated catalog, which has no name that users can address.</summary>
    public HostedGroup? Catalog => _catalog;

    /// <summary>Gets <see cref="All"/> and <see cref="Catalog"/>.</summary>
    public IReadOnlyList<HostedGroup> WithCatalog => _catalog is { } catalog ? [.. All, catalog] : All;

    /// <summary>Gets the names, in ordinal order, without those of kept copies.</summary>
    public IReadOnlyList<string> Names
    {
        get
        {
            lock (_namesGate)
            {
                return _names ??= [.. _groups.Keys.Where(name => !KeptName.IsKept(name)).Order(StringComparer.Ordinal)];
            }
        }
    }

    /// <summary>Gets the groups, in order of their names.</summary>
    public IReadOnlyList<HostedGroup> All =>
        [.. _groups.Values.OrderBy(group => group.Name, StringComparer.Ordinal)];

    /// <summary>Explains why one more group does not fit the memory limit; null if it does.</summary>
    public string? MemoryRefusal(string name) => _memory.Groups.Refusal(name, _groups.Count + 1);

    /// <summary>Finds a group; null if there is none of that name.</summary>
    public HostedGroup? Find(string name) => _groups.GetValueOrDefault(name);

    /// <summary>Finds the group of a store or log, or its partitions.</summary>
    public IEnumerable<HostedGroup> OfStore(string name) =>
        _groups.Where(each => PartitionName.StoreOf(each.Key) == name).Select(each => each.Value);

    public void Add(HostedGroup group)
    {
        if (group.Record.IsCatalog)
        {
            _catalog = group;
            return;
        }

        _groups[group.Name] = group;
        NamesChanged();
    }

    public void Remove(HostedGroup group)
    {
        _groups.TryRemove(group.Name, out _);
        NamesChanged();
    }

    /// <summary>Opens the state machine of a group.</summary>
    /// <param name="record">The group.</param>
    /// <param name="own">The user's state machine, if it is one.</param>
    public HostedGroup Open(GroupRecord record, IStateMachine? own)
    {
        string directory = DirectoryLayout.StateOf(record.Id);
        if (own is not null)
        {
            SnapshotFileCheckpoints checkpoints = new(own, _definition.Directory.View, directory)
            {
                DataRule = record.IsCatalog ? CatalogMachine.AddsData : null,
            };
            return new HostedGroup(record, new SessionedStateMachine(checkpoints)) { Own = own };
        }

        if (_definition.Engines is LsmEngineFactory)
        {
            _definition.Directory.UpgradeFormat();
        }

        // Values are written by checkpoints alone, on one thread: FasterLog's pages in memory, 8 MiB for each group,
        // would gain nothing. The bytes on the disk are the same.
        IKeyValueEngine engine = _definition.Engines.Open(
            _definition.Directory.FilesFor(_definition.Engines is LsmEngineFactory), _values, directory,
            _engineOptions);
        if (record.Kind == GroupKind.KeyValueStore)
        {
            KvStateMachine store = new(engine, _definition.Directory.View, record.Partition)
            {
                IdBase = record.IdBase,
                FirstEpoch = Math.Max(1, record.Epoch),
                IsRestoredCopy = record.Origin is not null,
            };
            return new HostedGroup(record, WithSessions(store, record))
            {
                Engine = engine,
                Duties = DutiesOf(record, store),
            };
        }

        ReplicaHostOptions options = _definition.Options;
        LogStateMachine log = new(engine, _definition.Directory.View) { IsRestoredCopy = record.Origin is not null };
        return new HostedGroup(record, WithSessions(log, record))
        {
            Engine = engine,
            LogMachine = log,
            Producers = _definition.Producers,
            LogDuties = new(log, Incarnation, Random.Shared.NextInt64())
            {
                HoldsUpgrade = options.HoldUpgrade,
                Level = Level,
            },
        };
    }

    /// <summary>Makes a state machine of the user's for a group that is no part of the definition.</summary>
    /// <param name="group">The group's name.</param>
    /// <param name="type">Its type.</param>
    /// <exception cref="ArgumentException">There is no such type, or its factory returned no new instance.</exception>
    public IStateMachine NewMachine(string group, string type) =>
        _definition.StateMachineTypes.TryGetValue(type, out Func<string, IStateMachine>? create)
            ? Claim(create(group), group)
            : throw new ArgumentException(
                $"Group '{group}' is a state machine of type '{type}', which is not in the host's definition "
                    + $"({string.Join(", ", _definition.StateMachineTypes.Keys.Order(StringComparer.Ordinal))}). Add "
                    + "it to StateMachineTypes.",
                nameof(type));

    /// <summary>Ends what waits for new entries: the host stops or has failed.</summary>
    /// <param name="reason">Why.</param>
    public void End(Exception reason)
    {
        foreach (HostedGroup group in _groups.Values)
        {
            group.EndStreams(reason);
        }
    }

    /// <summary>Closes the machines; only if no group ran on them, for then the groups close them.</summary>
    public void Dispose()
    {
        foreach (HostedGroup group in WithCatalog)
        {
            group.Machine.Dispose();
        }
    }

    /// <summary>Refuses what can be no group's name.</summary>
    public static void CheckName(string? name, string parameter)
    {
        if (name is null or { Length: 0 or > 128 })
        {
            throw new ArgumentException(
                $"The group name '{name}' has {name?.Length ?? 0} characters; it must have 1 to 128.", parameter);
        }
    }

    // Groups open in parallel, and each briefly reads up to 64 MiB of session results.
    private SessionedStateMachine WithSessions(ICheckpointedStateMachine machine, GroupRecord record)
    {
        // A new group must not wait for another one's snapshot.
        if (machine.CheckpointBytes <= RequestMemory.FreeBytes)
        {
            return Read();
        }

        SessionedStateMachine? opened = null;
        _sessionsTurn.Run(() =>
        {
            _sessionsTurn.Count(machine.CheckpointBytes);
            opened = Read();
        });
        return opened!;

        // A custom engine's code must not hold up other groups.
        SessionedStateMachine Read() => new(machine)
        {
            IdBase = record.IdBase,
            Turn = machine.Attachment is null ? null : _sessionsTurn,
            Deduplicator = { LargeResults = _largeResults },
        };
    }

    private bool LacksCode(GroupRecord record) => record.Kind == GroupKind.StateMachine
        && !_definition.StateMachines.ContainsKey(record.Name)
        && !_definition.StateMachineTypes.ContainsKey(record.StateMachineType);

    // Some transports never tell a joining node the incarnation. If it began a history with 0, the next leader would
    // take that for a recovery, and start a new epoch.
    private int Incarnation() => Math.Max(1, _definition.Directory.Incarnation);

    private StoreDuties DutiesOf(GroupRecord record, KvStateMachine store)
    {
        ReplicaHostOptions options = _definition.Options;
        string name = record.OptionsName;
        int floor = Math.Max(Floors.Of(name), Floors.Of(record.Name));
        StoreEnvironment environment = new(options.NodeId, Random.Shared.NextInt64())
        {
            Incarnation = Incarnation,
            MinEpoch = () => Math.Max(floor, CatalogMachine.State.FloorOf(record.Name)),
            TestClock = options.TestClock?.StartStopwatch(),
            ClockDrift = options.ClockDriftMax,
            DiskReserveBytes = options.DiskReserveBytes,
            Requests = _memory.Requests,
            MemoryLimitBytes = _memory.LimitBytes,
            HistoryCaches = _memory.HistoryCaches,
        };
        StoreDuties duties = new(
            store, options.StoreOverrides.TryGetValue(name, out var own) ? own : options.StoreDefaults, environment);
        duties.Gate.Level = Level;
        return duties;
    }

    private IStateMachine Claim(IStateMachine? machine, string group)
    {
        if (machine is null)
        {
            throw new ArgumentException($"The state machine of group '{group}' is null. Give the group an instance.");
        }

        string owner = _machineOwners.GetValue(machine, _ => group);
        return owner == group ? machine : throw new ArgumentException(
            $"Groups '{owner}' and '{group}' were given the same {machine.GetType().Name} instance, which would mix "
                + "their states. Create an instance for each group. With AddStateMachine, register a factory that "
                + "returns new instances, or a keyed singleton for each group name.");
    }

    private void NamesChanged()
    {
        lock (_namesGate)
        {
            _names = null;
            _version++;
            _engineOptions.SharedCache!.MaxInlineBytes = _memory.Groups.InlineBytesFor(_groups.Count);
        }
    }
}
