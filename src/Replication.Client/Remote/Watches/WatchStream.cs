using Grpc.Core;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Remote;

/// <summary>The client's end of a <c>WatchMany</c> stream. It opens with its first watch, and ends when it has none,
/// the node falls silent or the channel is disposed. Thread-safe.</summary>
internal sealed class WatchStream
{
    private readonly Lock _lock = new();
    private readonly Dictionary<ulong, WatchSubscription> _watches = [];
    private readonly List<WatchSubscription> _woken = [];
    private readonly WatchWindow.Pool _windows = new();
    private readonly NodeChannel _channel;
    private readonly TimeSpan _silenceTimeout;
    private readonly TimeProvider _time;
    private readonly BatchWriter<WatchCommand> _commands;
    private AsyncDuplexStreamingCall<WatchCommands, WatchEvents>? _call;
    private ulong _lastId;
    private bool _isOver;

    public WatchStream(NodeChannel channel, TimeSpan silenceTimeout, TimeProvider time)
    {
        (_channel, _silenceTimeout, _time) = (channel, silenceTimeout, time);

        // A failed write ends the call, and the reader learns why.
        _commands = new(all => _call!.RequestStream.WriteAsync(new() { Commands = { all } }), static () => { });
    }

    /// <summary>Starts a watch; null if this stream has ended. The request must not change afterwards.</summary>
    public WatchSubscription? TryStart(ChangesRequest request, bool acceptsMarks)
    {
        lock (_lock)
        {
            if (_isOver)
            {
                return null;
            }

            if (++_lastId == 1)
            {
                _ = Task.Run(RunAsync);
            }

            WatchWindow window = new(request.MaxBytes, _windows, _time);
            uint credit = (uint)window.Bytes;
            Send(new() { Id = _lastId, Start = request, WindowBytes = credit, AcceptsMarks = acceptsMarks });
            return _watches[_lastId] = new WatchSubscription(this, _lastId, window, request.MaxBytes);
        }
    }

    public void Send(WatchCommand command) => _commands.Add([command]);

    public void Cancel(ulong id)
    {
        lock (_lock)
        {
            if (_watches.Remove(id))
            {
                Send(new() { Id = id, Cancel = true });
            }
        }
    }

    private async Task RunAsync()
    {
        using CancellationTokenSource silence = new(_silenceTimeout, _time);
        CallAttempt attempt = CallAttempt.Begin(isUnary: false, () => silence.CancelAfter(_silenceTimeout));
        CallException end = new(StatusCode.Unavailable, "The node ended the stream.");
        try
        {
            _call = _channel.History.WatchMany(cancellationToken: silence.Token);
            await _call.ResponseHeadersAsync.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);

            // After a resend, the gRPC client would still write to the connection that refused the request.
            if (attempt.IsRefused || attempt.WasResent)
            {
                await _call.RequestStream.CompleteAsync().ConfigureAwait(false);
            }
            else
            {
                _commands.Open();
            }

            while (await _call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
            {
                silence.CancelAfter(_silenceTimeout);
                if (!Dispatch(_call.ResponseStream.Current))
                {
                    await _commands.DrainAsync().ConfigureAwait(false);
                    await _call.RequestStream.CompleteAsync().ConfigureAwait(false);
                }
            }
        }
        catch (Exception e)
        {
            end = attempt.Fail(e, silence.IsCancellationRequested);
        }

        FailAll(end);
        _call?.Dispose();
    }

    /// <returns>False if the stream is idle and should close.</returns>
    private bool Dispatch(WatchEvents message)
    {
        for (int i = 0; i < message.Events.Count; i++)
        {
            if (message.Events[i].Route is { } route)
            {
                _channel.RouteReceived?.Invoke(route);
            }
        }

        lock (_lock)
        {
            foreach (WatchEvent each in message.Events)
            {
                Deliver(each);
                _isOver |= each is { Id: 0, Ids.Count: 0 } && _watches.Count == 0;
            }

            WakeReaders();
            return !_isOver;
        }
    }

    private void Deliver(WatchEvent received)
    {
        if (received.Failure is { } failure)
        {
            _watches.GetValueOrDefault(received.Id)?.Fail(ErrorDetails.ToException(failure));
        }
        else
        {
            WatchMessage message = new(received.HasMark ? received.Mark : received.Response);
            foreach (ulong id in received.Ids)
            {
                if (received.HasMark)
                {
                    _watches.GetValueOrDefault(id)?.SetMark(message);
                }
                else
                {
                    Deliver(id, message);
                }
            }
        }
    }

    private void Deliver(ulong id, WatchMessage response)
    {
        bool mustWake = _watches.TryGetValue(id, out WatchSubscription? watch) && watch.Deliver(response);
        if (mustWake)
        {
            _woken.Add(watch!);
        }
    }

    private void WakeReaders()
    {
        if (_woken.Count > 0)
        {
            ThreadPool.UnsafeQueueUserWorkItem(new Readers([.. _woken]), preferLocal: false);
            _woken.Clear();
        }
    }

    private void FailAll(CallException end)
    {
        _commands.Close();
        lock (_lock)
        {
            _isOver = true;
            WakeReaders();
            foreach (WatchSubscription watch in _watches.Values)
            {
                watch.Fail(new CallException(end.Status, end.Trailers) { IsFromServer = end.IsFromServer });
            }

            _watches.Clear();
        }
    }

    /// <summary>Runs readers in turn. A reader may block, so another thread is always asked to join in.</summary>
    private sealed class Readers(WatchSubscription[] watches) : IThreadPoolWorkItem
    {
        private int _last = -1;

        public void Execute()
        {
            int next = Interlocked.Increment(ref _last);
            if (next < watches.Length - 1)
            {
                ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
            }

            for (; next < watches.Length; next = Interlocked.Increment(ref _last))
            {
                watches[next].Wake();
            }
        }
    }
}
