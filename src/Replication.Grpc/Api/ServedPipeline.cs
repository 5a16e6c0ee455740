using System.IO.Pipelines;
using System.Runtime.InteropServices;
using Microsoft.Extensions.Logging;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Serving;
using Replication.Grpc.Wire;
using Replication.Hosting;

namespace Replication.Grpc.Api;

/// <summary>One stream of calls: begins each as it comes, answers each as it ends.</summary>
internal sealed class ServedPipeline
{
    private const int CallsMax = 4096;

    // Gets that share a read are looked up by one thread, one after the other.
    private const int SharedGetsMax = 64;
    private static readonly TimeSpan LingerMax = TimeSpan.FromMilliseconds(250);
    private readonly KeyValueApi _api;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly MessageReader<PipelinedCall> _calls;
    private readonly FrameOutlet _answers;
    private readonly SharedDeadlines _deadlines;
    private readonly Lock _lock = new();
    private volatile bool _isEnding;
    private volatile bool _answersInPlace;
    private int _underWay;

    // Fewer than are under way while an answer leaves: the client's next call may come before that write returns.
    private int _unanswered;
    private int _awaitedCount;
    private TaskCompletionSource? _awaited;

    public ServedPipeline(KeyValueApi api, TimeProvider time, ILogger logger, MessageReader<PipelinedCall> calls,
        MessageWriter<PipelinedAnswer> answers)
    {
        (_api, _time, _logger, _calls) = (api, time, logger, calls);
        _deadlines = new SharedDeadlines(time);
        _answers = new FrameOutlet(
            async frames => await WriteAsync(answers, frames).ConfigureAwait(false), static () => { });
    }

    /// <summary>Serves until the client ends the stream and has its answers, or the node stops.</summary>
    /// <param name="ending">Fires when the client went away or the node stops.</param>
    public async Task ServeAsync(CancellationToken ending)
    {
        _answers.Open();
        ulong begun = 0;
        List<PipelinedCall> calls = [];
        try
        {
            while (await _calls.ReadAllAsync(calls, ending).ConfigureAwait(false))
            {
                _answersInPlace = Trampoline.IsOpen;
                if (!IsLoneWrite(calls))
                {
                    await Trampoline.LeaveAsync();
                }

                begun += (ulong)calls.Count;
                Begin(calls);
                calls.Clear();
                await WaitUntilAsync(CallsMax).WaitAsync(ending).ConfigureAwait(false);
                await _answers.WaitForRoomAsync().WaitAsync(ending).ConfigureAwait(false);
            }

            await WaitUntilAsync(0).WaitAsync(ending).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (ending.IsCancellationRequested)
        {
            // What is under way ends now, and is answered if somebody is left to read it.
            await EndAllAsync().ConfigureAwait(false);
            _answers.Add([new PipelinedAnswer { Begun = begun }], KeyValueMethods.Pipeline.ResponseMarshaller);
            await LingerAsync().ConfigureAwait(false);
        }
        finally
        {
            // Nothing may touch the stream when this call is over: the server uses it again.
            await EndAllAsync().ConfigureAwait(false);
            await _answers.DrainAsync().ConfigureAwait(false);
        }
    }

    // As the calls came: behind large ones the step that answers has better things to do.
    private ValueTask<FlushResult> WriteAsync(MessageWriter<PipelinedAnswer> answers, ReadOnlyMemory<byte> frames) =>
        _answersInPlace && frames.Length <= Trampoline.BytesMax
            ? TrampolinedOutput.WriteInPlaceAsync(answers, frames) : answers.WriteFramesAsync(frames);

    // A read may wait for the disk.
    private bool IsLoneWrite(List<PipelinedCall> calls) =>
        calls is [{ RequestCase: not PipelinedCall.RequestOneofCase.Get }] && Volatile.Read(ref _unanswered) == 0;

    private async Task EndAllAsync()
    {
        await Trampoline.LeaveAsync();
        _isEnding = true;
        _deadlines.Cancel();
        await WaitUntilAsync(0).ConfigureAwait(false);
    }

    // Kestrel counts a stream as over just before it writes what is left of it. If it stops, it may close the
    // connection in between: so the stream stays until the client has its answers and hangs up.
    private async Task LingerAsync()
    {
        using CancellationTokenSource limit = new(LingerMax, _time);
        try
        {
            while (!limit.IsCancellationRequested && await _calls.ReadAsync(limit.Token).ConfigureAwait(false))
            {
                _calls.Current.Release();
            }

            // One who has ended its side may still wait for answers, and its reset isn't seen here.
            await Task.Delay(Timeout.InfiniteTimeSpan, _time, limit.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is OperationCanceledException or IOException or RpcException)
        {
            // The client has reset the stream, or takes too long. What it sent last counts for nothing.
        }
    }

    private void Begin(List<PipelinedCall> calls)
    {
        lock (_lock)
        {
            _underWay += calls.Count;
        }

        Interlocked.Add(ref _unanswered, calls.Count);
        using HeldCalls held = ReplicaHost.HoldCalls();
        for (ReadOnlySpan<PipelinedCall> rest = CollectionsMarshal.AsSpan(calls); !rest.IsEmpty;)
        {
            CancellationToken deadline = _deadlines.After(rest[0].TimeoutMs);
            int count = CountAlike(rest);
            _ = count == 1 ? AnswerAsync(rest[0], deadline) : AnswerGetsAsync([.. rest[..count]], deadline);
            rest = rest[count..];
        }
    }

    // All have arrived, so that a read that begins now is late enough for each.
    private static int CountAlike(ReadOnlySpan<PipelinedCall> calls)
    {
        int count = 1;
        while (count < Math.Min(calls.Length, SharedGetsMax) && AreAlikeGets(calls[0], calls[count]))
        {
            count++;
        }

        return count;
    }

    private static bool AreAlikeGets(PipelinedCall one, PipelinedCall other) =>
        one.Get is { } first && other.Get is { } second
        && first.Group == second.Group && first.Level == second.Level && one.TimeoutMs == other.TimeoutMs;

    private async Task AnswerAsync(PipelinedCall call, CancellationToken cancellationToken)
    {
        PipelinedAnswer answer;
        try
        {
            answer = await _api.AnswerAsync(call, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            answer = new PipelinedAnswer { Failure = FailureOf(e, cancellationToken) };
        }

        answer.Id = call.Id;
        Answer([call], [answer]);
    }

    private async Task AnswerGetsAsync(PipelinedCall[] gets, CancellationToken cancellationToken)
    {
        PipelinedAnswer[]? answers;
        try
        {
            answers = await _api.AnswerGetsAsync(gets, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            answers = Fail(gets, FailureOf(e, cancellationToken));
        }

        if (answers is not null)
        {
            Answer(gets, answers);
            return;
        }

        foreach (PipelinedCall get in gets)
        {
            _ = AnswerAsync(get, cancellationToken);
        }
    }

    private static PipelinedAnswer[] Fail(PipelinedCall[] calls, CallFailure failure) =>
        Array.ConvertAll(calls, call => new PipelinedAnswer { Id = call.Id, Failure = failure });

    private CallFailure FailureOf(Exception error, CancellationToken cancellationToken)
    {
        switch (error)
        {
            case RpcException known:
                return ErrorDetails.ToFailure(known);
            case OperationCanceledException when cancellationToken.IsCancellationRequested:
                return _isEnding
                    ? FailureOf(StatusCode.Unavailable, "The server is stopping.")
                    : FailureOf(StatusCode.DeadlineExceeded, "The deadline of the call has passed.");
            default:
                // The top of the call: a handler's bug ends its call, not the stream.
                _logger.HandlerFailed(KeyValueMethods.Pipeline.FullName, error);
                return FailureOf(StatusCode.Unknown, "The handler failed.");
        }
    }

    private static CallFailure FailureOf(StatusCode code, string message) =>
        new() { Code = (int)code, Message = message };

    private void Answer(ReadOnlySpan<PipelinedCall> calls, ReadOnlySpan<PipelinedAnswer> answers)
    {
        foreach (PipelinedCall call in calls)
        {
            call.Release();
        }

        Interlocked.Add(ref _unanswered, -calls.Length);
        _answers.Add(answers, KeyValueMethods.Pipeline.ResponseMarshaller, Volatile.Read(ref _underWay) == 1);
        lock (_lock)
        {
            _underWay -= calls.Length;
            if (_underWay <= _awaitedCount)
            {
                _awaited?.TrySetResult();
            }
        }
    }

    /// <summary>Waits until at most so many calls are under way; one waiter at a time.</summary>
    private Task WaitUntilAsync(int count)
    {
        lock (_lock)
        {
            if (_underWay <= count)
            {
                return Task.CompletedTask;
            }

            _awaitedCount = count;
            _awaited = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _awaited.Task;
        }
    }
}
