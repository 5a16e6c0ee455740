using Replication.Cluster.Levels.Gates;
using Replication.Diagnostics;
using Replication.Geo.Shell;
using Replication.Groups;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Kv.Duties;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Log.Producing.Shell;
using Replication.Log.Shell;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Identity;

namespace Replication.Runtime;

/// <summary>A group of this host: its state machine, and what callers reach it by once it runs.</summary>
/// <param name="record">What it is.</param>
/// <param name="machine">Its state machine, at its newest checkpoint.</param>
internal sealed class HostedGroup(GroupRecord record, ICheckpointedStateMachine machine)
{
    private GroupClient? _client;
    private GroupRecord? _placed;

    /// <summary>Gets what it is.</summary>
    public GroupRecord Record => Volatile.Read(ref _placed) ?? record;

    public string Name => record.Name;

    public GroupId Id => record.Id;

    /// <summary>Gets its state machine; closed by the group that runs on it.</summary>
    public ICheckpointedStateMachine Machine => machine;

    /// <summary>Gets the engine under a store or log.</summary>
    public IKeyValueEngine? Engine { get; init; }

    /// <summary>Gets the background work of a store.</summary>
    public StoreDuties? Duties { get; init; }

    /// <summary>Gets the background work of a log.</summary>
    public LogDuties? LogDuties { get; init; }

    /// <summary>Gets the format gate of a store or log.</summary>
    public FormatGate? Gate => (FormatGate?)Duties?.Gate ?? LogDuties;

    /// <summary>Gets the machine of a replicated log, below its client sessions.</summary>
    public LogStateMachine? LogMachine { get; init; }

    public ProducerSet? Producers { get; init; }

    /// <summary>Gets the user's state machine.</summary>
    public IStateMachine? Own { get; init; }

    /// <summary>Gets whether the application supplied the state machine or the engine.</summary>
    public bool IsUserCode => Engine is not LsmEngine;

    /// <summary>Gets the client of the running group.</summary>
    public GroupClient Client => _client!;

    /// <summary>Gets what measures the calls on the running group.</summary>
    public RequestMeter Requests { get; private set; } = RequestMeter.None;

    /// <summary>Gets the store, if it is one and runs.</summary>
    public KeyValueStore? Store { get; private set; }

    /// <summary>Gets the links of a running group that can have any.</summary>
    public LinkedGroup? Links { get; private set; }

    public IWriteGuard? Guard => Duties?.Machine.Guard ?? LogMachine?.Guard;

    /// <summary>Gets the log, if it is one and runs.</summary>
    public ReplicatedLog? Log { get; private set; }

    /// <summary>Gets or sets the handle that follows the store if it is placed later.</summary>
    public IKeyValueStore? RoutedStore { get; set; }

    /// <summary>Gets or sets the handle that follows the log if it is placed later.</summary>
    public IReplicatedLog? RoutedLog { get; set; }

    /// <summary>Ends the subscriptions of a log or the watches of a store.</summary>
    public void EndStreams(Exception reason)
    {
        Log?.EndSubscriptions(reason);
        Store?.EndWatches(reason);
    }

    /// <summary>Puts what callers use on top of the running group.</summary>
    /// <param name="client">The group.</param>
    /// <param name="options">The host's settings.</param>
    /// <param name="links">Connects it to other clusters.</param>
    /// <param name="metrics">The host's instruments.</param>
    public void Attach(GroupClient client, ReplicaHostOptions options, HostLinks links, ReplicationMetrics metrics)
    {
        _client = client;
        Requests = new RequestMeter(metrics.RequestDuration, Name, metrics.Node);
        metrics.GroupStarted(Name);
        client.IdBase = record.IdBase;
        client.Repair?.Started += WakeStreams;
        client.Presence?.Left += WakeStreams;
        if (LogMachine is not null)
        {
            Links = LogMachine is { LinkEngine: { } engine, Guard: { } guard }
                ? new(
                    new(client, engine, new LogLinkData(client, LogMachine), guard, links.NewEnvironment()),
                    links.Stopping)
                : null;
            Log = new(client, LogMachine, options.KeyValue.ValueBytesMax, options.SessionTimeout, Links)
            {
                Requests = Requests,
                Producers = Producers,
            };
        }
        else if (Engine is not null)
        {
            KeyValueLimits limits = options.KeyValue.For(record.Partition);
            Store = new KeyValueStore(client, Engine, limits, options.NodeId, options.SessionTimeout, Duties)
            {
                Requests = Requests,
            };
            Links = Store.AttachLinks(links.NewEnvironment(), links.Stopping);
        }
    }

    /// <summary>Gets the same state machine under another record, without what callers use.</summary>
    public HostedGroup As(GroupRecord renamed) => new(renamed, machine)
    {
        Engine = Engine,
        Duties = Duties,
        LogDuties = LogDuties,
        LogMachine = LogMachine,
        Producers = Producers,
    };

    /// <summary>Takes note that the running group has become placed.</summary>
    public void Adopted(GroupRecord placed)
    {
        Client.Presence!.Left += WakeStreams;
        Volatile.Write(ref _placed, placed);
    }

    private void WakeStreams()
    {
        Log?.WakeSubscriptions();
        Store?.WakeWatches();
    }
}
