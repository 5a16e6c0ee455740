using Replication.Cluster.Levels;
using Replication.Cluster.Levels.Gates;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Log.Shell;
using Replication.StateMachines;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Subjects;

/// <summary>The replicated log, with its engine on the node's disk.</summary>
internal sealed class LogSubject : SimulationSubject
{
    /// <summary>Gets what a process needs for links. Without it, the log stays in its first format.</summary>
    public Func<NodeProcess, LinkEnvironment>? Links { get; init; }

    /// <summary>Gets what runs when a process has opened a log with links.</summary>
    public Action<GroupReplica, ReplicatedLog, LogStateMachine, LinkedGroup>? Opened { get; init; }

    private static NodeLevel Newest => new() { Promised = FormatLevels.Newest, Recorded = FormatLevels.Newest };

    public override ClientWorkload CreateWorkload(SimulatedCluster cluster, IReadOnlyList<PlannedCall>? calls) =>
        new LogClients(cluster, calls is null ? null : new CallScript(calls, cluster.Config.Clients));

    public override SubjectReplica Open(
        GroupReplica replica, SimulationConfig config, IFileSystem files, IRecordLogFactory records)
    {
        LogStateMachine machine = new(KeyValueSubject.OpenEngine(replica, config, files, records), files);
        SimulatedGroupClient client = new(replica);
        TimeSpan sessionTimeout = TimeSpan.FromMilliseconds(config.SessionTimeoutMilliseconds);
        if (Links?.Invoke(replica.Process) is not { } environment)
        {
            LogDuties? gate =
                config.HasTightDisks || config.HasPayloadFiles || config.HasPurges ? new(machine, () => 1, 1) : null;
            gate?.Level = config.HasPurges ? Newest : new();
            return new Replica(
                replica, machine, new(client, machine, LogArguments.RecordBytesMax, sessionTimeout), gate);
        }

        SimulatedNode node = replica.Process.Node;
        RandomStream entropy = new(config.Seed, RandomPurpose.HistoryId, ((long)node.Boots << 32) + node.Number);
        LogDuties duties = new(machine, () => 1, entropy.Below(long.MaxValue))
        {
            // The default wait of retention needs the newest format in both clusters, which would be rare by chance.
            Level = config.Subject == SubjectKind.Streams && config.Seed % 4 != 3
                ? Newest
                : node.Cluster.Upgrade.LevelOf(node),
        };
        LogLinkData data = new(client, machine);
        LinkedGroup links = new(
            new LinkedReplica(client, machine.LinkEngine!, data, machine.Guard!, environment), CancellationToken.None);
        ReplicatedLog log = new(client, machine, LogArguments.RecordBytesMax, sessionTimeout, links);
        Opened?.Invoke(replica, log, machine, links);
        return new Replica(replica, machine, log, duties);
    }

    private sealed class Replica(GroupReplica replica, LogStateMachine machine, ReplicatedLog log, LogDuties? duties)
        : SubjectReplica
    {
        private readonly SimulatedCluster _cluster = replica.Process.Node.Cluster;
        private readonly ReplicatedLog _log = log;

        public override LogDuties? LogDuties => duties;

        public override PrimaryGuard? Guard => duties is null ? null : machine.Guard;

        public override ICheckpointedStateMachine Machine => machine;

        public override ulong StateDigest() => KeyValueSubject.DigestOf(machine.Engine, _cluster);

        public override ValueTask<ClientSession> OpenSessionAsync() => _log.OpenSessionAsync();

        public override async ValueTask WriteAnythingAsync() => await _log.OpenSessionAsync().ConfigureAwait(false);

        public override async ValueTask<ClientAnswer> ExecuteAsync(ClientCall call, int attempt) =>
            (call.Record.IsWrite
                ? await WriteAsync(call).ConfigureAwait(false)
                : await ReadAsync(call).ConfigureAwait(false)).With(attempt, replica.Process.Node.Number);

        private async ValueTask<ClientAnswer> WriteAsync(ClientCall call)
        {
            LogAppendResult result = call.Record.Kind == OperationKind.Delete
                ? await _log.TryTrimAsync(call.Record.Value, call.Request).ConfigureAwait(false)
                : await _log.TryAppendAsync(
                    KeyValueForms.RegisterValue(call.Record.Value, _cluster.Config), call.Request)
                    .ConfigureAwait(false);
            if (result.Outcome != WriteOutcome.Committed)
            {
                return StoreCalls.Undone(_cluster, call, result.Outcome, result.Reason);
            }

            replica.Of.Oracle.Acknowledged(result.Id);
            return new ClientAnswer { Call = call, Kind = AnswerKind.Done, Result = result.Position };
        }

        private async ValueTask<ClientAnswer> ReadAsync(ClientCall call)
        {
            ReadConsistency level = call.Record.IsPrefixRead ? ReadConsistency.ConsistentPrefix
                : _cluster.Config.LeaseMilliseconds > 0 ? ReadConsistency.LeaseLinearizable
                : ReadConsistency.Linearizable;
            List<ScannedRegister> read = [];
            try
            {
                await foreach (LogRecord record in _log.ReadAsync(call.Record.Value, level).ConfigureAwait(false))
                {
                    long value = KeyValueForms.RegisterValue(found: true, record.Value.Span, _cluster.Config);
                    read.Add(new ScannedRegister(0, value, record.Position));
                }
            }
            catch (LogTrimmedException)
            {
                return new ClientAnswer { Call = call, Kind = AnswerKind.ConditionFailed };
            }

            return new ClientAnswer { Call = call, Kind = AnswerKind.Done, Scanned = read };
        }
    }
}
