using System.Net;
using System.Net.Security;
using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Replication.Cluster.Standby;
using Microsoft.Extensions.Logging;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Security;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Linking;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>One address of another cluster. Failures are <see cref="LinkException"/>s. Thread-safe.</summary>
/// <remarks>Streams have their own connection, so that calls never queue behind their data.</remarks>
internal sealed class LinkEndpoint : IDisposable
{
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(5);

    // From a 6 GiB heap, allows 80 MiB/s of compressed data at a round trip of 200 ms.
    private static readonly int StreamWindowBytes = 8 * StreamWindow.Bytes;

    // Registering a link makes the other node call back, and call the arbiter.
    private const int SilencesPerCall = 4;

    private readonly Lock _lock = new();
    private readonly Uri _address;
    private readonly TimeSpan _silence;
    private readonly NodeChannel _calls;
    private readonly Func<StreamConnection> _connect;

    // A replaced connection stays open until its streams have ended.
    private readonly Dictionary<StreamConnection, int> _streamCounts = [];
    private readonly LastEvent _useful;
    private StreamConnection? _current;
    private volatile int _generation;
    private bool _isDisposed;

    public LinkEndpoint(
        Uri address, Guid cluster, TlsSettings? tls, TimeSpan silence, TimeProvider time, ILogger logger)
    {
        (_address, _silence, _useful, Used) = (address, silence, new(time), new(time));
        DnsEndPoint target = new(address.Host, address.Port);
        NodeChannelOptions options = new()
        {
            Tls = tls is null ? null : (stream, token) => SecureAsync(stream, tls, cluster, token),
            ConnectTimeout = silence,
            KeepAliveTimeout = silence * SilencesPerCall,
            AllowsManyConnections = true,
            StreamWindowBytes = StreamWindowBytes,
            MaxMessageBytes = LinkFragments.MaxMessageBytes,
            IdleTimeout = IdleTimeout,
            Time = time,
            Logger = logger,
        };
        _calls = new(target, options);
        _connect = () => new(target, options with { FirstAddress = (uint)_generation });
        _useful.Record();
    }

    public LastEvent Used { get; }

    /// <summary>Gets how often the connections were replaced.</summary>
    public int Generation => _generation;

    public async Task<LinkResponse> LocateAsync(string group)
    {
        int generation = _generation;
        try
        {
            return await UnaryAsync(LinkMethods.Locate, new() { Group = group }, new(_silence)).ConfigureAwait(false);
        }
        finally
        {
            // The address may be a load balancer, or a name for several nodes.
            if (!_useful.IsWithin(_silence))
            {
                Reconnect(generation);
            }
        }
    }

    public Task<NodeListing?> ListAsync(string group, CancellationToken token) =>
        NodeLookup.ListAsync(_calls, group, new(_silence, token));

    public Task<LinkResponse> CallAsync(LinkRequest request, CancellationToken token) =>
        UnaryAsync(LinkMethods.Exchange, request, new(_silence * SilencesPerCall, token));

    public async IAsyncEnumerable<ReadOnlyMemory<byte>> StreamAsync(
        LinkRequest request, Func<long, bool> admits, [EnumeratorCancellation] CancellationToken token)
    {
        int generation = _generation;
        using StreamUse use = BeginStream();
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(token);
        CallAttempt attempt = CallAttempt.Begin(isUnary: true);

        // Release 0.5 compresses only on request.
        request.AcceptsBrotli = true;
        using AsyncServerStreamingCall<LinkFragment> call =
            use.Connection.Channel.Links.Pull(request, cancellationToken: end.Token);
        LinkFragments fragments = new();
        while (await ReceiveAsync().ConfigureAwait(false))
        {
            LinkFragment fragment = call.ResponseStream.Current;
            if (!fragments.IsPartial && !admits(LinkFragments.BytesFrom(fragment)))
            {
                yield break;
            }

            if (fragments.TryJoin(fragment, out ReadOnlyMemory<byte> message))
            {
                yield return message;
            }
        }

        if (fragments.IsPartial)
        {
            throw Unavailable("the stream ended within a message");
        }

        async Task<bool> ReceiveAsync()
        {
            // The reader may resume on a group's executor, which must not decompress.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            Used.Record();
            try
            {
                // Giving up within a message loses all of it, so retransmissions get more time there.
                TimeSpan silence = fragments.IsPartial ? _silence * SilencesPerCall : _silence;
                Task<bool> read = call.ResponseStream.MoveNext(CancellationToken.None);
                if (!await use.Connection.WaitAsync(read, request.Group, silence).ConfigureAwait(false))
                {
                    await end.CancelAsync().ConfigureAwait(false);
                }

                return await read.ConfigureAwait(false);
            }
            catch (Exception e)
            {
                token.ThrowIfCancellationRequested();
                throw Failed(attempt.Fail(e, end.IsCancellationRequested), generation);
            }
        }
    }

    public LinkException Unavailable(string reason) =>
        new(LinkError.Unavailable, $"Cannot reach {_address.Authority}: {reason.TrimEnd('.')}.");

    public void Dispose()
    {
        StreamConnection[] open;
        lock (_lock)
        {
            _isDisposed = true;
            open = [.. _streamCounts.Keys];
        }

        _calls.Dispose();
        Array.ForEach(open, connection => connection.Dispose());
    }

    private StreamUse BeginStream()
    {
        lock (_lock)
        {
            StreamConnection connection =
                _isDisposed ? throw Unavailable("this node has closed the connection") : _current ??= _connect();
            _streamCounts[connection] = _streamCounts.GetValueOrDefault(connection) + 1;
            return new StreamUse(this, connection);
        }
    }

    private void EndStream(StreamConnection connection)
    {
        lock (_lock)
        {
            _streamCounts[connection]--;
            CloseIfUnused(connection);
        }
    }

    private void CloseIfUnused(StreamConnection? connection)
    {
        if (connection is not null && connection != _current && _streamCounts[connection] == 0)
        {
            _streamCounts.Remove(connection);
            connection.Dispose();
        }
    }

    private async Task<LinkResponse> UnaryAsync(
        RemoteMethod<LinkRequest, LinkResponse> method, LinkRequest request, CallLimits limits)
    {
        int generation = _generation;
        try
        {
            LinkResponse response = await _calls.UnaryAsync(method, request, limits).ConfigureAwait(false);
            if (response.IsLeader || response.Leader is not null)
            {
                _useful.Record();
            }

            return response;
        }
        catch (CallException e)
        {
            throw Failed(e, generation);
        }
    }

    private LinkException Failed(CallException failure, int generation)
    {
        if (failure.StatusCode == StatusCode.DeadlineExceeded)
        {
            // After a partition, TCP may take minutes to retransmit on the old connection.
            Reconnect(generation);
            return Unavailable("no response in time");
        }

        return failure switch
        {
            _ when failure.Status.DebugException?.GetBaseException() is LinkException refusal =>
                new(refusal.Error, refusal.Message),
            _ when ErrorDetails.Find(failure)?.Reason is RejectReason.AccessDenied or RejectReason.Unauthenticated =>
                new(LinkError.Denied, $"{_address.Authority}: {failure.Status.Detail}"),
            { StatusCode: StatusCode.Unimplemented } => new(
                LinkError.Incompatible, $"The server at {_address.Authority} is not a node of release 0.5 or later."),
            _ when ErrorDetails.Find(failure) is { Partitions: > 0 and var count } => new(
                LinkError.Incompatible,
                $"The store or log at {_address.Authority} has {count} partitions. It supports only active-passive "
                + "links to one with the same number of partitions."),
            _ when ErrorDetails.Find(failure) is { Reason: RejectReason.UnknownGroup } error
                && error.Group.StartsWith(StandbyMessage.Group[..64], StringComparison.Ordinal) => new(
                LinkError.Incompatible,
                $"The node at {_address.Authority} cannot have a standby cluster before release 0.5. Upgrade it."),
            _ when ErrorDetails.Find(failure)?.Reason == RejectReason.UnknownGroup => new(
                LinkError.NotFound, $"{_address.Authority}: {failure.Status.Detail} Check the name and the endpoints."),
            { IsFromServer: false, WasNeverSent: false } when _address.Scheme == Uri.UriSchemeHttps => Unavailable(
                $"{failure.Status.Detail.TrimEnd('.')}. If this persists, check that it trusts this node's authority"),
            _ => Unavailable(failure.Status.Detail),
        };
    }

    private void Reconnect(int failedGeneration)
    {
        lock (_lock)
        {
            if (!_isDisposed && _generation == failedGeneration)
            {
                _calls.Http.Reconnect();
                StreamConnection? replaced = _current;
                _current = null;
                CloseIfUnused(replaced);
                _useful.Record();
                _generation++;
            }
        }
    }

    private async Task<Stream> SecureAsync(Stream connection, TlsSettings tls, Guid cluster, CancellationToken token)
    {
        var secured = (SslStream)await HandshakeStream
            .AuthenticateAsync(connection, tls.ToAnyNode(_address.Host), token).ConfigureAwait(false);
        if (NodeCertificateName.TryFind((X509Certificate2)secured.RemoteCertificate!, out NodeCertificateName name)
            && (cluster == Guid.Empty || name.ClusterId == cluster))
        {
            return secured;
        }

        await secured.DisposeAsync().ConfigureAwait(false);
        throw new LinkException(
            LinkError.WrongCluster,
            $"{_address.Authority} has a certificate of cluster {name.ClusterId}, not {cluster}. Check the endpoints.");
    }

    private readonly record struct StreamUse(LinkEndpoint Endpoint, StreamConnection Connection) : IDisposable
    {
        public void Dispose() => Endpoint.EndStream(Connection);
    }
}
