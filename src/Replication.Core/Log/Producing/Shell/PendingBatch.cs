using System.Buffers;
using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using System.Threading.Tasks.Sources;

namespace Replication.Log.Producing.Shell;

/// <summary>The result of sending records, or the exception that it threw.</summary>
internal readonly record struct SendOutcome(LogAppendResult Result, ExceptionDispatchInfo? Error = null)
{
    /// <summary>Gets whether the node refused the size or the headers of one of the records.</summary>
    public bool IsRefusal { get; init; }

    /// <summary>Gets whether the log has lost an earlier enqueued record that it had committed.</summary>
    public bool IsLoss { get; init; }

    public bool IsCommitted => Result.Outcome == WriteOutcome.Committed;

    public Exception ToException() => Error?.SourceException ?? BatchSender.FailureOf(Result);

    /// <summary>Gets the exception, with advice after its message if it is one of this library.</summary>
    public ExceptionDispatchInfo? ErrorWith(string advice) =>
        advice.Length > 0 && Error?.SourceException is ReplicationException error
            ? ExceptionDispatchInfo.Capture(error.WithSuffix(advice))
            : Error;

    /// <summary>Explains a refusal to the flushes of a producer that has no callback.</summary>
    public ExceptionDispatchInfo AsSkipped(string log) => ExceptionDispatchInfo.Capture(new ArgumentException(
        $"Log '{log}' refused an enqueued record, and its producer went on with the others. Every flush reports this "
            + $"gap: create another producer, or set OnRecordFailed. {ToException().Message}",
        ToException()));

    /// <summary>Gets the outcome of one of the records.</summary>
    public SendOutcome At(int index) =>
        IsCommitted ? this with { Result = Result with { Position = Result.Position + index } } : this;

    public SendOutcome[] PerRecord(int count) => [.. Enumerable.Range(0, count).Select(At)];
}

/// <summary>Copies of records that are sent together, and the source of their results.</summary>
/// <remarks>A task's token is the index of its record, so an append allocates no task. The index is
/// complemented if the task throws for a failed write.</remarks>
internal sealed class PendingBatch : IValueTaskSource<LogAppendResult>
{
    private const int ChunkBytes = 64 << 10;
    private const int RecordOverheadBytes = 32;

    private readonly TaskCompletionSource _done = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<byte[]> _chunks = [];
    private Memory<byte> _free;
    private SendOutcome[] _outcomes = [];

    public List<LogMessage> Records { get; private set; } = [];

    /// <summary>Gets the sum of its records' <see cref="SizeOf"/>.</summary>
    public long Bytes { get; private set; }

    /// <summary>Gets or sets the part of <see cref="Bytes"/> whose callers have stopped waiting.</summary>
    public long AbandonedBytes { get; set; }

    public long QueuedAt { get; init; }

    /// <summary>Gets whether its records were enqueued, so that nobody waits for their results.</summary>
    public bool IsEnqueued { get; init; }

    /// <summary>Gets or sets whether it is one enqueued record whose call waits, because the node may refuse it.
    /// </summary>
    public bool IsAwaited { get; set; }

    /// <summary>Gets or sets the refusal that the waiting call throws.</summary>
    public ExceptionDispatchInfo? Refusal { get; set; }

    /// <summary>Gets or sets the report of a failure in or before this batch. Nothing more of it is sent.</summary>
    public FailureReport? FailedWith { get; set; }

    /// <summary>Gets or sets whether it takes no more records, because it was sent early.</summary>
    public bool IsSealed { get; set; }

    /// <summary>Gets or sets whether it was sent early, and shares the unknown outcome of an earlier batch.</summary>
    public bool IsIndeterminate { get; set; }

    /// <summary>Gets a task that completes, without an exception, when every record has its result.</summary>
    public Task Done => _done.Task;

    /// <summary>Gets or sets what enqueuing callers wait on while the batch lies beyond the buffer's limit.</summary>
    public TaskCompletionSource? Admission { get; set; }

    public static long SizeOf(LogMessage message) =>
        RecordOverheadBytes + MessageHeaders.SizeOf(message.Headers) + message.Value.Length;

    public bool HasRoom(long bytes) =>
        !IsSealed && Records.Count < LogLimits.MaxBatchRecords && Bytes + bytes <= LogLimits.MaxBatchBytes;

    /// <summary>Copies a record's value, and returns the record's index.</summary>
    public short Add(LogMessage message, long bytes)
    {
        int length = message.Value.Length;
        if (_free.Length < length)
        {
            _chunks.Add(ArrayPool<byte>.Shared.Rent(Math.Max(length, (int)Math.Min(4 * Bytes, ChunkBytes))));
            _free = _chunks[^1];
        }

        message.Value.CopyTo(_free);
        Records.Add(message with { Value = _free[..length] });
        _free = _free[length..];
        Bytes += bytes;
        return (short)(Records.Count - 1);
    }

    /// <summary>Frees the records, and publishes one outcome for all of them or one for each.</summary>
    public void Complete(SendOutcome[] outcomes)
    {
        _chunks.ForEach(static chunk => ArrayPool<byte>.Shared.Return(chunk));
        _chunks.Clear();
        (Records, _free, _outcomes) = ([], default, outcomes);
        _done.SetResult();
    }

    public ValueTask<LogAppendResult> ResultOf(short index, bool throws) => new(this, throws ? (short)~index : index);

    public LogAppendResult GetResult(short token)
    {
        Done.GetAwaiter().GetResult();
        (LogAppendResult result, ExceptionDispatchInfo? error) = OutcomeOf(token);
        error?.Throw();
        return _outcomes.Length == 1 && result.Outcome == WriteOutcome.Committed
            ? result with { Position = result.Position + IndexOf(token) }
            : token < 0 ? result.EnsureCommitted() : result;
    }

    public ValueTaskSourceStatus GetStatus(short token) => !Done.IsCompleted ? ValueTaskSourceStatus.Pending
        : OutcomeOf(token).Error is null && (token >= 0 || OutcomeOf(token).IsCommitted)
            ? ValueTaskSourceStatus.Succeeded
            : ValueTaskSourceStatus.Faulted;

    public void OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags)
    {
        ConfiguredTaskAwaitable done =
            Done.ConfigureAwait(flags.HasFlag(ValueTaskSourceOnCompletedFlags.UseSchedulingContext));
        if (flags.HasFlag(ValueTaskSourceOnCompletedFlags.FlowExecutionContext))
        {
            done.GetAwaiter().OnCompleted(() => continuation(state));
        }
        else
        {
            done.GetAwaiter().UnsafeOnCompleted(() => continuation(state));
        }
    }

    private static int IndexOf(short token) => token < 0 ? ~token : token;

    private ref readonly SendOutcome OutcomeOf(short token) =>
        ref _outcomes[_outcomes.Length == 1 ? 0 : IndexOf(token)];
}
