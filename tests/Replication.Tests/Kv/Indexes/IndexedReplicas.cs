using Replication.Kv.History;
using Replication.Kv.Indexes;
using Replication.Kv.Machine;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Manifests;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Kv.Indexes;

/// <summary>Two replicas of a store that apply the same entries. One stays in memory. The other writes tables,
/// restarts and installs snapshots.</summary>
internal sealed class IndexedReplicas : IDisposable
{
    private readonly TestReplica _steady = new();
    private readonly TestReplica _shaken = new(engines: new(new() { InlineBytes = 0 }));
    private readonly List<TestEntry> _log = [];

    public IndexedReplicas() =>
        Apply(StoreCommand.Of(StoreCommandKind.UpgradeToGuarded, 7, 0, 4096, 64 << 20, 0, 8 << 20, 1000).ToPayload());

    public StoreHead Head => (StoreHead)((LsmEngine)_steady.Engine).PublishedMetadata!;

    public EngineSnapshot Capture() => (EngineSnapshot)_shaken.Engine.CaptureSnapshot();

    public ReadOnlyMemory<byte> Apply(byte[] payload)
    {
        _log.Add(TestReplica.Entry(_log.Count + 1, 1, payload));
        ReadOnlyMemory<byte> result = _steady.Apply(_log[^1]);
        Assert.Equal(result.ToArray(), _shaken.Apply(_log[^1]).ToArray());
        return result;
    }

    /// <summary>Gets the exception that a client would get for a result; null if it was not refused.</summary>
    public static KeyValueStoreException? RefusalOf(ReadOnlyMemory<byte> result) =>
        (KeyValueStoreException?)Record.Exception(() => StoreResult.ThrowIfRefused("kv", Read(result)));

    public static CommandResult Read(ReadOnlyMemory<byte> result) =>
        CommandResult.Read(new ProposalCompletion { Outcome = WriteOutcome.Committed, Result = result });

    public bool TryStep()
    {
        StoreCommand? step = IndexMachine.NextStep(Head);
        return step is not null && RefusalOf(Apply(step.Value.ToPayload())) is null;
    }

    public void Checkpoint() => _shaken.Checkpoint();

    public void Restart()
    {
        _shaken.Restart();
        foreach (TestEntry entry in _log.Skip((int)_shaken.AppliedId.Index.Value))
        {
            _shaken.Apply(entry);
        }
    }

    public void InstallSnapshot()
    {
        _log.Add(TestReplica.Entry(_log.Count + 1, 1, StoreCommand.Of(StoreCommandKind.Tick).ToPayload()));
        _steady.Apply(_log[^1]);
        _steady.SendTo(_shaken);
        _shaken.Install();
    }

    /// <summary>Asserts that both have the same metadata and rows, and count them rightly. Returns the index rows.
    /// </summary>
    public int AssertEqual()
    {
        Assert.Equal(Describe(_steady), Describe(_shaken));
        using EngineSnapshot state = Capture();
        return state.Rows(KeySpace.System, default, default).Count(row => IndexRows.IsOne(row.Key.Span));
    }

    public void Dispose()
    {
        _steady.Dispose();
        _shaken.Dispose();
    }

    private static string[] Describe(TestReplica replica)
    {
        using var state = (EngineSnapshot)replica.Engine.CaptureSnapshot();
        Row[] rows = [.. state.Rows(KeySpace.System, default, default)];
        replica.Checkpoint();
        TableTree tree = ((LsmEngine)replica.Engine).Store.Current.Trees[(int)KeySpace.System];
        Assert.Equal(rows.Length, tree.Counts.Keys + tree.Bounds.Count);
        return
        [
            Convert.ToHexString(state.Metadata!.Encode()),
            .. rows.Select(row => $"{Convert.ToHexString(row.Key.Span)} {row.Revisions}"),
        ];
    }
}
