using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Subjects;

/// <summary>Clients of the replicated log. In a plan, a write is an append, a delete trims before its value, and a scan
/// reads from its value on.</summary>
internal sealed class LogClients(SimulatedCluster cluster, CallScript? script) : ClientWorkload(cluster, script)
{
    private const string Rule = "log-positions";
    private readonly CallScript? _script = script;
    private readonly Dictionary<long, long> _valueAt = [];
    private readonly Dictionary<long, long> _positionOf = [];

    // The last position that a client has seen, and the highest trim that was requested and acknowledged.
    private long _last;
    private long _trimRequested = 1;
    private long _trimAcknowledged = 1;
    private bool _hasDrawnFinal;

    protected override bool HasDrawnFinal => _hasDrawnFinal;

    public override IEnumerable<(string Rule, Verdict Verdict)> Verdicts()
    {
        long[] strays = [.. _positionOf.Keys.Except(Records
            .Where(record => record.Kind == OperationKind.Write && record.Outcome != HistoryEventType.Fail)
            .Select(record => record.Value))];
        yield return (Rule, strays.Length > 0
            ? Verdict.Invalid($"Position {_positionOf[strays[0]]} holds {strays[0]}, which nobody appended.")
            : Verdict.Valid("Every record has one position."));
    }

    protected override void PrepareFinal() => _hasDrawnFinal = false;

    protected override OperationRecord? Draw(SimulatedClient client)
    {
        PlannedCall? call = _script is not null ? _script.Next(client)
            : Records.Count < Cluster.Config.OperationsMax ? DrawCall(client)
            : null;
        return call is null ? null : Invoke(client, call);
    }

    protected override OperationRecord? DrawFinal(SimulatedClient client)
    {
        if (_hasDrawnFinal)
        {
            return null;
        }

        _hasDrawnFinal = true;
        return Invoke(client, new PlannedCall(-1, 0, 0, false, OperationKind.Scan, 0, _trimRequested, 0, []));
    }

    protected override void Learned(SimulatedClient client, OperationRecord record, ClientAnswer answer)
    {
        LogOperation operation = (LogOperation)record;
        operation.ResultValue = record.IsWrite ? record.Result : record.Scanned.Count;
        if (record.Kind == OperationKind.Write)
        {
            Require(record.Result > operation.LastKnown, record, "got a position that was taken before it began");
            Observe(record, record.Result, record.Value);
        }
        else if (record.Kind == OperationKind.Delete)
        {
            Require(record.Result <= _trimRequested, record, "trimmed more than anybody asked for");
            _trimAcknowledged = Math.Max(_trimAcknowledged, record.Result);
        }
        else if (record.Held)
        {
            CheckRead(operation);
        }
        else
        {
            Cluster.Probes.Reached(Probe.TrimmedPositionRefused);
            Require(record.Value < _trimRequested, record, "was refused, but nobody trimmed that position");
        }
    }

    private void CheckRead(LogOperation read)
    {
        long next = read.Value;
        foreach (ScannedRegister record in read.Scanned)
        {
            Cluster.Probes.Reached(Probe.LogRecordRead);
            Require(record.Version == next++, read, "skipped or repeated a position");
            Observe(read, record.Version, record.Value);
        }

        Require(read.IsPrefixRead || next > read.LastKnown, read, "missed a record that was known before it began");
        Require(read.IsPrefixRead || read.Value >= read.FirstKnown, read, "read a trimmed position");
    }

    private void Observe(OperationRecord record, long position, long value)
    {
        _valueAt.TryAdd(position, value);
        _positionOf.TryAdd(value, position);
        Require(_valueAt[position] == value, record, "saw a second record at one position");
        Require(_positionOf[value] == position, record, "saw one record at a second position");
        _last = Math.Max(_last, position);
    }

    private void Require(bool holds, OperationRecord record, string otherwise)
    {
        if (!holds)
        {
            Cluster.Violate(Rule, $"{record} by process {record.Process} {otherwise}");
        }
    }

    private PlannedCall DrawCall(SimulatedClient client)
    {
        RandomStream random = client.Random;

        // Records must be unique, so each is large enough to hold its id.
        int size = Math.Max(sizeof(long), SizedValues.DrawSize(random.Below, Cluster.Config.ValueBytesMax));
        (OperationKind kind, long value) = random.Below(100) switch
        {
            < 50 => (OperationKind.Write, SizedValues.IdOf(Records.Count + 1, size)),
            < 51 => (OperationKind.Delete, Math.Max(2, _last - random.Below(40))),
            < 80 => (OperationKind.Scan, _last - random.LogBetween(1, 40)),
            _ => (OperationKind.ScanPrefix, _last - random.LogBetween(1, 40)),
        };
        return new PlannedCall(
            client.NextNumber(), client.NextAt, client.Index, client.WantsSession, kind, 0, Math.Max(1, value), 0, []);
    }

    private LogOperation Invoke(SimulatedClient client, PlannedCall call)
    {
        _trimRequested = Math.Max(_trimRequested, call.Kind == OperationKind.Delete ? call.Value : 0);
        return new LogOperation(_trimAcknowledged, _last)
        {
            Process = client.Process,
            Plan = call,
            InvokedAt = Cluster.Now,
            InvocationIndex = NextIndex(),
        };
    }

    // An operation, with the bounds of the log that clients knew when it began.
    private sealed class LogOperation(long firstKnown, long lastKnown) : StateMachineRecord
    {
        public long FirstKnown => firstKnown;

        public long LastKnown => lastKnown;

        public override string F => Kind == OperationKind.Write ? "append" : IsWrite ? "trim" : "read";

        public override HistoryValue HistoryKey => HistoryValue.Null;

        public override HistoryValue Argument => Value;

        public override string ToString() => $"{F} {Value}";
    }
}
