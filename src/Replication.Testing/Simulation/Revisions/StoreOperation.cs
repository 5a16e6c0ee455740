using Replication.Testing.Checkers;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Testing.Simulation.Revisions;

/// <summary>What a client of a revisioned store does. A plan holds the number as the key of a call.</summary>
internal enum StoreAction
{
    Put,
    Transaction,
    Tentative,
    Outcome,
    Get,
    Scan,
    Watch,
    Compact,
    Hold,
    Grant,
    KeepAlive,
    Revoke,
    GetLease,
    CollectionTransaction,
}

/// <summary>A request in the terms of the store checkers, with the code for one attempt at one node.</summary>
/// <param name="F">Its name in the history.</param>
/// <param name="Argument">Its argument in the history.</param>
/// <param name="SendAsync">Makes an attempt.</param>
internal sealed record ClientRequest(
    string F, HistoryValue Argument, Func<KeyValueStore, RequestId, Task<StoreReply>> SendAsync)
{
    /// <summary>Gets the session, watcher or lease.</summary>
    public HistoryValue Key { get; init; }

    /// <summary>Gets whether a second execution could change the store again.</summary>
    public bool IsWrite { get; init; }

    public bool TakesRequestId { get; init; }

    /// <summary>Gets what tells whether the store may refuse the request in this way.</summary>
    public Func<StoreError, bool> Allows { get; init; } = _ => false;
}

/// <summary>The result of an attempt.</summary>
/// <param name="Value">The result in the history.</param>
/// <param name="Accept">Updates the client's state, if the reply reaches it in time.</param>
internal sealed record StoreReply(HistoryValue Value = default, Action? Accept = null)
{
    public AnswerKind Kind { get; init; }

    /// <summary>Gets the part of the argument that the result covers; null for all of it.</summary>
    public HistoryValue? Covered { get; init; }
}

/// <summary>A request as it stands in the history.</summary>
internal sealed class StoreOperation(ClientRequest request) : StateMachineRecord
{
    public ClientRequest Request { get; set; } = request;

    public override OperationKind Kind => Request.IsWrite ? OperationKind.Command : OperationKind.Query;

    public override bool TakesRequestId => Request.TakesRequestId;

    public override string F => Request.F;

    public override HistoryValue HistoryKey => Request.Key;

    public override HistoryValue Argument => Request.Argument;

    public override string ToString() => $"{F} {HistoryKey} {Argument}";
}
