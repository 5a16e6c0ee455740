using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Links;

/// <summary>Records the history of a run with several clusters. An operation that never ends is indeterminate.
/// </summary>
internal sealed class OperationRecorder(Timeline timeline)
{
    private readonly List<OperationRecord> _records = [];
    private long _index;

    public IReadOnlyList<OperationRecord> Records => _records;

    public StateMachineRecord Begin(string name, HistoryValue key, HistoryValue argument = default, int node = 0)
    {
        NamedOperation record = new(name, key, argument)
        {
            Process = _records.Count,
            Plan = new PlannedCall(_records.Count, timeline.Now, 0, false, OperationKind.Own, 0, 0, 0, []),
            InvokedAt = timeline.Now,
            InvocationIndex = ++_index,
            Node = node,
        };
        _records.Add(record);
        return record;
    }

    public void End(StateMachineRecord record, HistoryValue result, bool isOk = true)
    {
        record.Outcome = isOk ? HistoryEventType.Ok : HistoryEventType.Fail;
        record.ResultValue = result;
        (record.CompletedAt, record.CompletionIndex) = (timeline.Now, ++_index);
    }

    private sealed class NamedOperation(string name, HistoryValue key, HistoryValue argument) : StateMachineRecord
    {
        public override string F => name;

        public override HistoryValue HistoryKey => key;

        public override HistoryValue Argument => argument;

        public override string ToString() => $"{name} {argument}";
    }
}
