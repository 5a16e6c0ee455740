using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Tests.StateMachines;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Transactions;

/// <summary>Applies transactions to the production state machine, without a cluster.</summary>
internal sealed class TransactionStore : IDisposable
{
    private readonly TestReplica _replica = new();

    public TransactionStore(int entryBytes = StoreLimits.MaxEntryBytes, int leases = 20, bool isUpgraded = true)
    {
        StoreCommandKind kind = isUpgraded ? StoreCommandKind.Upgrade : StoreCommandKind.Begin;
        Apply(StoreCommand.Of(kind, 77, 1, 4096, 64 << 20, 0, entryBytes, leases));
    }

    public IRevisionEngine Engine => (IRevisionEngine)_replica.Engine;

    public StoreHead Head => (StoreHead)Engine.PublishedMetadata!;

    public CommandResult Apply(StoreCommand command) => _replica.Apply(1, command.ToPayload());

    public void Apply(LinkStep step, GeoState state) =>
        _replica.Apply(1, new LinkCommand(step, Head.Geo.Version) { State = state }.ToPayload());

    public long Grant() => StoreResult.Read(Apply(StoreCommand.Of(StoreCommandKind.Grant, 5000))).Number;

    /// <summary>Commits operations, and returns the result of the last.</summary>
    public TxnOperationResult Run(params TxnOperation[] operations) => Run(Txn(operations), out _);

    public TxnOperationResult Run(KeyValueTransaction transaction, out bool succeeded)
    {
        CommandResult result = Apply(TransactionCodec.ToCommand(transaction, new()));
        Assert.Equal((byte)KeyValueStatus.Done, result.Body.Span[0]);
        return TransactionCodec.ReadResult(result.Body, out succeeded)[^1];
    }

    public void AssertRefused(StoreError error, params TxnOperation[] operations)
    {
        long revision = Head.Revision;
        CommandResult result = Apply(TransactionCodec.ToCommand(Txn(operations), new()));
        Assert.Equal((byte)KeyValueStatus.Refused, result.Body.Span[0]);
        Assert.Equal((error, revision), (StoreResult.Read(result).Error, Head.Revision));
    }

    /// <summary>Moves the state to disk, and opens it from there.</summary>
    public void Restart()
    {
        _replica.Checkpoint();
        _replica.Restart();
    }

    public void Dispose() => _replica.Dispose();
}
