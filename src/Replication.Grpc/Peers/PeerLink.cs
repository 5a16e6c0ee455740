using System.Security.Authentication;
using Microsoft.Extensions.Logging;
using Replication.Hosting;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Grpc.Peers;

/// <summary>
/// The way from this node to one peer: two connections, one for small messages and one for entries, dialled again
/// whenever one breaks.
/// </summary>
internal sealed class PeerLink : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly PeerLinkSettings _settings;
    private readonly ITransportHandler _handler;
    private readonly IPeerJudge _judge;
    private readonly ILogger _logger;
    private readonly ReconnectDelay _delay;
    private Task _running = Task.CompletedTask;
    private volatile Task _control = Task.CompletedTask;
    private volatile TaskCompletionSource _up = NewSignal();
    private volatile bool _isUp;
    private volatile bool _isRetired;
    private volatile Uri? _otherAddress;
    private Exception? _lastFailure;
    private long _downAt;
    private long _connectedAt;
    private bool _wasConnected;

    public PeerLink(PeerLinkSettings settings, IPeerJudge judge, ITransportHandler handler, ILogger logger)
    {
        (_settings, _judge, _handler, _logger) = (settings with { Logger = logger }, judge, handler, logger);
        Control = new PeerQueue(
            PeerStream.Control, settings.QueueMessagesMax, settings.ControlQueueBytesMax, settings.ControlBacklog);
        Bulk = new PeerQueue(PeerStream.Bulk, settings.QueueMessagesMax, settings.BulkQueueBytesMax);
        _delay = new ReconnectDelay(settings.ReconnectDelayMin, settings.ReconnectDelayMax, settings.Time);
        _downAt = settings.Time.GetTimestamp();
    }

    /// <summary>Gets where the peer is dialled.</summary>
    public Uri Address => _settings.Address;

    /// <summary>Gets or sets where the peer itself says that it is; null if it never did. If it moved and this node has
    /// not heard of it yet, it is there: while neither answers, the two are tried in turns.</summary>
    public Uri? OtherAddress
    {
        get => _otherAddress;
        set => _otherAddress = value;
    }

    /// <summary>Gets how many messages were dropped since the start.</summary>
    public long Dropped => Control.Dropped + Bulk.Dropped;

    /// <summary>Gets the small messages that wait.</summary>
    public PeerQueue Control { get; }

    /// <summary>Gets the entries and forwarded proposals that wait.</summary>
    public PeerQueue Bulk { get; }

    /// <summary>Gets whether messages can leave.</summary>
    public bool IsUp => _isUp;

    /// <summary>Gets <see cref="OtherAddress"/> if the latest connection had to use it; otherwise null.</summary>
    public Uri? FallbackAddress { get; private set; }

    /// <summary>Gets the agreed protocol version. Valid while <see cref="IsUp"/>.</summary>
    public int Version { get; private set; }

    /// <summary>Gets the start of the peer that receives the messages. Valid while <see cref="IsUp"/>.</summary>
    public Boot PeerStart { get; private set; }

    /// <summary>Gets a task that ends when messages can leave; another one after the connection broke.</summary>
    public Task WhenUp => _up.Task;

    /// <summary>Gets why the last attempt to connect failed; null if it did not.</summary>
    public string? LastFailure => Volatile.Read(ref _lastFailure) is { } error ? ReasonOf(error) : null;

    /// <summary>Gets for how long and why messages cannot leave; null while they can.</summary>
    public PeerOutage? Outage => _isUp ? null : Volatile.Read(ref _lastFailure) switch
    {
        ReplicationException e and not StorageFailedException =>
            new(Downtime, $"it does not reply like a node ({e.Message.TrimEnd('.')})", IsRefused: true),
        var e => new(
            Downtime, e is null ? null : ReasonOf(e), IsRefused: e is PeerRefusedException or AuthenticationException),
    };

    private TimeSpan Downtime => _settings.Time.GetElapsedTime(Volatile.Read(ref _downAt));

    /// <summary>Begins to dial.</summary>
    public void Start() => _running = RunAsync(_stopping.Token);

    /// <summary>Queues messages, or drops and counts them.</summary>
    public void Send(ReadOnlySpan<PeerMessage> messages)
    {
        bool isUp = _isUp;
        foreach (PeerQueue queue in (ReadOnlySpan<PeerQueue>)[Control, Bulk])
        {
            if (isUp)
            {
                queue.Add(messages);
            }
            else
            {
                queue.Drop(messages);
            }
        }
    }

    /// <summary>Says that the peer is surely alive: the next attempt comes at once.</summary>
    public void Wake()
    {
        if (!_isUp && !_stopping.IsCancellationRequested)
        {
            _delay.Wake();
        }
    }

    /// <summary>Takes nothing further, sends what waits if the connection stands, and ends.</summary>
    /// <param name="hurry">Ends it without that.</param>
    /// <returns>Completes when the peer has read all, or can't.</returns>
    public async Task RetireAsync(CancellationToken hurry)
    {
        _logger.PeerRetired(_settings.Peer.Value, _settings.Address);
        _isRetired = true;
        Control.Complete();
        Bulk.Complete();
        if (_isUp)
        {
            await _running.WaitAsync(hurry).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>Sends the small messages that wait, such as responses to forwarded writes, and takes no more.</summary>
    /// <remarks>The peer gives those writes up when any connection with this node closes, so this one goes first.
    /// </remarks>
    /// <returns>Completes when the peer has read them, or the connection has broken.</returns>
    public Task FlushAsync()
    {
        _isRetired = true;
        Control.Complete();
        return _control;
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
        _delay.Dispose();
        _stopping.Dispose();
    }

    private async Task RunAsync(CancellationToken stopping)
    {
        await Task.Yield();
        bool isElsewhere = false;

        // An IP address that accepts and then stays silent must not hide the others. One counter per host name.
        uint[] rotations = [0, 0];
        while (!stopping.IsCancellationRequested && !_isRetired)
        {
            Uri address = isElsewhere && OtherAddress is { } other ? other : _settings.Address;
            int name = address == _settings.Address ? 0 : 1;
            try
            {
                await ConnectAndSendAsync(_settings with { Address = address, Rotation = rotations[name] }, stopping)
                    .ConfigureAwait(false);
            }
            catch (Exception e)
            {
                // The top of the link's loop: whatever broke the connection, the answer is to dial again.
                isElsewhere ^= !_wasConnected;
                rotations[name] += _wasConnected ? 0u : 1u;
                Failed(address, e, stopping);
            }

            if (!_isRetired)
            {
                await _delay.WaitAsync(stopping).ConfigureAwait(false);
            }
        }
    }

    private async Task ConnectAndSendAsync(PeerLinkSettings settings, CancellationToken stopping)
    {
        using PeerConnection control =
            await PeerConnection.DialAsync(settings, PeerStream.Control, Control, _judge, stopping)
                .ConfigureAwait(false);
        using PeerConnection bulk =
            await PeerConnection.DialAsync(settings, PeerStream.Bulk, Bulk, _judge, stopping).ConfigureAwait(false);
        using CancellationTokenSource connected = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        Task[] ends = [RunAsync(control, connected.Token), RunAsync(bulk, connected.Token)];
        _control = ends[0];
        try
        {
            PeerStart = control.PeerStart;
            Connected(settings.Address, control.Version);
            Task first = await Task.WhenAny(ends).ConfigureAwait(false);
            if (first.IsCompletedSuccessfully)
            {
                // Retired or stopped: the other one may have its own rest to send.
                first = Task.WhenAll(ends);
                await first.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            Down();
            await connected.CancelAsync().ConfigureAwait(false);
            await Task.WhenAll(ends).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await first.ConfigureAwait(false);
        }
        finally
        {
            Down();
            Control.Clear();
            Bulk.Clear();
            _handler.Disconnected(_settings.Peer);
        }
    }

    /// <returns>Ends well only after the link was retired or stopped; throws when the connection breaks.</returns>
    private async Task RunAsync(PeerConnection connection, CancellationToken stopping)
    {
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(stopping);

        // What the core believes to be in flight isn't, once something was dropped: it must look where the peer stands.
        Task sending = connection.SendAllAsync(() => _handler.Disconnected(_settings.Peer), ended.Token);
        Task listening = connection.ListenAsync(ended.Token);
        Task watching = connection.WatchAsync(ended.Token);
        Task first = await Task.WhenAny(sending, listening, watching).ConfigureAwait(false);
        if (sending.IsCompletedSuccessfully)
        {
            // The peer hangs up when it has read all; to do so first could take from it what is on the way.
            first = await Task.WhenAny(listening, watching).ConfigureAwait(false);
        }

        await ended.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(sending, listening, watching).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await first.ConfigureAwait(false);
    }

    private void Connected(Uri address, int version)
    {
        Volatile.Write(ref _lastFailure, null);
        (_wasConnected, _connectedAt) = (true, _settings.Time.GetTimestamp());
        _logger.PeerConnected(_settings.Peer.Value, address, version);
        Control.TakeLoss();
        Bulk.TakeLoss();
        _handler.Disconnected(_settings.Peer);
        Version = version;
        FallbackAddress = address == Address ? null : address;
        _isUp = true;
        _up.TrySetResult();
    }

    private void Down()
    {
        Volatile.Write(ref _downAt, _settings.Time.GetTimestamp());
        _isUp = false;
        if (_up.Task.IsCompleted)
        {
            _up = NewSignal();
        }
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private void Failed(Uri address, Exception error, CancellationToken stopping)
    {
        string reason = ReasonOf(error);
        if (stopping.IsCancellationRequested)
        {
            return;
        }

        if (_wasConnected)
        {
            _wasConnected = false;
            _logger.PeerLost(_settings.Peer.Value, address, reason);

            // A connection that breaks as soon as it stands keeps its growing pauses.
            if (_settings.Time.GetElapsedTime(_connectedAt) > _settings.ReconnectDelayMax)
            {
                _delay.Reset();
            }
        }
        else if (Interlocked.Exchange(ref _lastFailure, error) is not { } last || ReasonOf(last) != reason)
        {
            _logger.PeerUnreachable(_settings.Peer.Value, address, reason.TrimEnd('.'));
        }
    }

    // A peer that stops during a handshake ends the stream, and the runtime's text for that sounds like damaged data.
    private static string ReasonOf(Exception error) =>
        error is EndOfStreamException ? PeerConnection.ClosedByPeer : error.Message;
}
