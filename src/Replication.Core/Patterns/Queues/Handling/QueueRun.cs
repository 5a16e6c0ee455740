using System.Diagnostics;
using System.Runtime.ExceptionServices;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Diagnostics;
using Replication.Errors;

namespace Replication.Patterns.Queues;

/// <summary>Runs the application's handler for a claimed message.</summary>
internal delegate ValueTask MessageHandler(MessageClaim claim, StoredMessage message, CancellationToken token);

/// <summary>What the partitions of one instance of a queue's handler share: its slots, its handler and its end.
/// Thread-safe.</summary>
internal sealed class QueueRun : IDisposable
{
    private const string SpanName = "replication.queue.process";

    // A handler that ignores its token for this long is left behind, so that it keeps no other message waiting.
    private static readonly TimeSpan AbandonAfter = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LastWritesTime = TimeSpan.FromSeconds(3);
    private static readonly RetrySchedule Pauses = new(TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(2));

    private readonly MessageHandler _handler;
    private readonly CancellationTokenSource _stop;
    private readonly CancellationTokenSource _interrupt = new();
    private readonly CancellationTokenSource _giveUp = new();
    private ExceptionDispatchInfo? _refusal;

    private QueueRun(QueueKeys keys, QueueHandlerOptions options, MessageHandler handler, CancellationToken stop)
    {
        (Keys, Options, _handler, Slots) = (keys, options, handler, new(options.MaxConcurrency));
        _stop = CancellationTokenSource.CreateLinkedTokenSource(stop);
    }

    public QueueKeys Keys { get; }

    public QueueHandlerOptions Options { get; }

    public ILogger Logger => Options.Logger ?? NullLogger.Instance;

    /// <summary>Gets the room for handlers.</summary>
    public SemaphoreSlim Slots { get; }

    /// <summary>Gets the token that prevents further claims.</summary>
    public CancellationToken Stop => _stop.Token;

    /// <summary>Gets the token that cancels the handlers, a grace period after <see cref="Stop"/>.</summary>
    public CancellationToken Interrupt => _interrupt.Token;

    /// <summary>Gets the token that cancels the last writes. Their claims then expire.</summary>
    public CancellationToken GiveUp => _giveUp.Token;

    public static async Task RunAsync(
        PartitionedStore store, QueueKeys keys, QueueHandlerOptions options, MessageHandler handler,
        CancellationToken stop)
    {
        using QueueRun run = new(keys, options, handler, stop);
        using (run.Stop.Register(run.StartShutdown))
        {
            // Claims need no further copies: a failover that loses one only delivers its message again.
            await Task.WhenAll(store.Partitions.Select(each => each.Traits.Root ?? each)
                .Select(each => new QueuePartition(run, each).RunAsync())).ConfigureAwait(false);
        }

        run._refusal?.Throw();
    }

    public void Dispose()
    {
        Slots.Dispose();
        _stop.Dispose();
        _interrupt.Dispose();
        _giveUp.Dispose();
    }

    /// <summary>Repeats a step until it succeeds. A stopping run makes no further attempt, and a refusal that will last
    /// stops the run.</summary>
    /// <returns>Whether it succeeded.</returns>
    public async Task<bool> RepeatAsync(IKeyValueStore store, Func<Task> step)
    {
        for (long failures = 0; ; failures++)
        {
            long began = Stopwatch.GetTimestamp();
            try
            {
                await step().ConfigureAwait(false);
                return true;
            }
            catch (Exception error)
            {
                if (!await ReportAsync(store, error).ConfigureAwait(false))
                {
                    return false;
                }
            }

            // A watch is one long step.
            failures = Stopwatch.GetElapsedTime(began) > Pauses.Max ? 0 : failures;
            await Task.Delay(Pauses.DelayOf(failures), Stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Runs the handler once.</summary>
    /// <param name="claim">The claim.</param>
    /// <param name="message">The message.</param>
    /// <param name="interrupt">Cancels the handler.</param>
    /// <returns>Its error; null if it has succeeded.</returns>
    public async Task<Exception?> AttemptAsync(MessageClaim claim, StoredMessage message, CancellationToken interrupt)
    {
        using var cancel = CancellationTokenSource.CreateLinkedTokenSource(interrupt);
        cancel.CancelAfter(Options.HandlerTimeout);
        CancellationToken token = cancel.Token;

        // A handler may block its thread.
        Task<Exception?> attempt = Task.Run(() => InvokeAsync(claim, message, token), CancellationToken.None);
        await ((Task)attempt).WaitAsync(token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await ((Task)attempt).WaitAsync(AbandonAfter, CancellationToken.None)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (attempt.IsCompleted && await attempt.ConfigureAwait(false) is var error
            && (error is null || !token.IsCancellationRequested))
        {
            return error;
        }

        if (!attempt.IsCompleted)
        {
            Logger.HandlerAbandoned(Keys.Name, AbandonAfter.TotalSeconds);
        }

        return new TimeoutException($"The handler did not finish within {Options.HandlerTimeout} (HandlerTimeout).");
    }

    private static bool WillLast(Exception error) => error is AccessDeniedException or ArgumentException
        or ObjectDisposedException or NotSupportedException or PartitionedNameException
        or KeyValueStoreException { Error: StoreError.NotMergeable or StoreError.RevisionsUnavailable };

    // Returns whether the run goes on.
    private async ValueTask<bool> ReportAsync(IKeyValueStore store, Exception error)
    {
        if (Stop.IsCancellationRequested)
        {
            return false;
        }

        if (WillLast(error))
        {
            Interlocked.CompareExchange(ref _refusal, ExceptionDispatchInfo.Capture(error), null);
            await _stop.CancelAsync().ConfigureAwait(false);
            return false;
        }

        // A client of a standby cluster waits here for as long as that has its role.
        Logger.QueueInterrupted(
            error is NotPrimaryException ? LogLevel.Debug : LogLevel.Warning, Keys.Name, store.Name, error.Message);
        return true;
    }

    private void StartShutdown()
    {
        _interrupt.CancelAfter(Options.ShutdownGracePeriod);
        _giveUp.CancelAfter(Options.ShutdownGracePeriod + AbandonAfter + LastWritesTime);
    }

    private async Task<Exception?> InvokeAsync(MessageClaim claim, StoredMessage message, CancellationToken token)
    {
        using Activity? activity = Tracing.StartConsumer(SpanName, message.TraceParent, message.TraceState)
            ?.SetTag("messaging.destination.name", Keys.Name);
        try
        {
            await _handler(claim, message, token).ConfigureAwait(false);
            return claim is not { IsCompleted: false, Refusal: { } refusal } ? null : throw new ReplicationException(
                $"The transaction that completes the message was refused with {refusal.Status} for "
                + $"'{refusal.Key ?? refusal.IndexName}', so none of its writes took effect. If that is expected, "
                + "read the item in the transaction first, and leave the write out.");
        }
        catch (Exception error)
        {
            activity?.Fail(error.GetType().Name);
            return error;
        }
    }
}
