using System.Runtime.ExceptionServices;
using Replication.Groups.Shell;

namespace Replication.Kv.Shell;

/// <summary>Independent puts to the local replica of a store, which are submitted and awaited once. Each ends as
/// <c>TryPutAsync</c> would. Not thread-safe.</summary>
internal sealed class PutFrame(KeyValueStore store, StoreWriter writer, ProposalFrame writes)
{
    private readonly long _startedAt = store.Requests.Timestamp();
    private Exception? _refusal;

    /// <summary>Gets or sets what throws for a denied put, and binds its request id to the caller.</summary>
    public Func<KeyValueOperation, RequestId, RequestId>? Authorize { get; set; }

    public int Count => writes.Count;

    /// <summary>Adds a copy of a put. If it is denied or invalid, this throws and the frame stays as it was.</summary>
    public void Add(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, RequestId request)
    {
        KeyValueOperation put = new(KeyValueOperationKind.Put, key) { Value = value };
        request = Authorize is null ? request : Authorize(put, request);
        KeyValueChecks.Check(new(in put), store.Limits);
        writes.Add(store.Encode(GroupSessions.EnvelopeOf(request), new(in put)).Span, request.Stamp);
    }

    /// <summary>Submits the puts, and waits until each has an outcome. It never throws.</summary>
    public async Task CommitAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (Count > 0)
            {
                await store.Replica.Group.WriteFrameAsync(writes, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (Exception error)
        {
            _refusal = error;
        }
    }

    /// <summary>Gets the outcome of a put and measures it. Call it once for each put.</summary>
    public PutOutcome TakeOutcome(int index)
    {
        PutOutcome outcome = OutcomeOf(index);
        if (_startedAt != 0)
        {
            string tag = outcome.Error is { } error
                ? store.Requests.Classify(error)
                : RequestTags.Of(outcome.Result.Outcome);
            store.Requests.Record(_startedAt, "write", RequestTags.Quorum, tag, count: 1);
        }

        return outcome;
    }

    private PutOutcome OutcomeOf(int index)
    {
        try
        {
            return (_refusal ?? writes.ErrorOf(index)) is { } error
                ? new(default, error)
                : new(writer.BatchResultOf(writes.CompletionOf(index), WriteDurability.Quorum), null);
        }
        catch (Exception error)
        {
            return new(default, error);
        }
    }
}

/// <summary>What a put would have returned or thrown by itself.</summary>
internal readonly record struct PutOutcome(KeyValueWriteResult Result, Exception? Error)
{
    public KeyValueWriteResult GetResult()
    {
        if (Error is not null)
        {
            ExceptionDispatchInfo.Throw(Error);
        }

        return Result;
    }
}
