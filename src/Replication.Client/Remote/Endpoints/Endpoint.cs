using System.Net;
using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authentication;
using Replication.Grpc.Calls;
using Replication.Grpc.Security;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Remote;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>A node as a client knows it: its address and the connections to it.</summary>
internal sealed class Endpoint : IDisposable
{
    private static readonly TimeSpan AvoidedFor = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan InUseFor = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan MemberFor = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MinResponseTimeout = TimeSpan.FromSeconds(2);

    private readonly LastEvent _failed;
    private readonly NodeConnection[] _connections;
    private uint _turn;

    public Endpoint(
        Uri address, ReplicationClientOptions options, TimeProvider time, ClientTls tls, HostResolver resolver,
        ClientTokens? tokens = null, EndpointSet? owner = null)
    {
        Address = address;
        (_failed, Used, Served, Listed) = (new(time), new(time), new(time), new(time));
        TimeSpan silenceTimeout = options.ConnectTimeout
            + (options.AttemptTimeout > MinResponseTimeout ? options.AttemptTimeout : MinResponseTimeout);
        _connections = new NodeConnection[options.ConnectionsPerNode];
        for (int i = 0; i < _connections.Length; i++)
        {
            NodeChannel channel = new(
                new DnsEndPoint(address.Host, address.Port),
                new NodeChannelOptions
                {
                    Tls = address.Scheme == Uri.UriSchemeHttps
                        ? (stream, token) => owner?.Peers?.SecureAsync(stream, address, token)
                            ?? tls.SecureAsync(stream, address.Host, token)
                        : null,
                    Tokens = tokens,
                    IsFromNode = owner?.Peers is not null,
                    RouteReceived = route => owner?.Routes.Learn(route),
                    ConnectTimeout = options.ConnectTimeout,
                    StallTimeout =
                        options.AttemptTimeout < MinResponseTimeout ? options.AttemptTimeout : MinResponseTimeout,

                    // The answer to a health check may be behind the data that arrives.
                    Responded = () => Health!.Responded(),
                    IsNodeServing = IsWorking,
                    AllowsManyConnections = true,
                    MaxMessageBytes = ResponseLimits.MaxMessageBytes,
                    Time = time,
                    Resolver = resolver,
                    Logger = owner?.Logger ?? NullLogger.Instance,
                });
            _connections[i] = new NodeConnection(channel, silenceTimeout, time);
        }

        Probe = new(_connections[0].Channel, silenceTimeout)
        {
            ListsMembers = owner?.Peers is null,
            Stamps = owner?.Stamps,
        };
        Health = new EndpointHealth(
            Probe, options.ConnectTimeout, () => Array.ForEach(_connections, each => each.Reconnect()), time);
        Uploads = new(ObserveActivity, time);
    }

    public Uri Address { get; }

    /// <summary>Gets whether the options name this node. Such a node is never forgotten.</summary>
    public bool IsConfigured { get; init; }

    public NodeProbe Probe { get; }

    public EndpointHealth Health { get; }

    public UploadQueue Uploads { get; }

    /// <summary>Gets when a call last used this node, or would have if it had been ready.</summary>
    public LastEvent Used { get; }

    /// <summary>Gets when a call that needs a quorum last succeeded here.</summary>
    public LastEvent Served { get; }

    /// <summary>Gets when the cluster last named this node as a member or as the leader.</summary>
    public LastEvent Listed { get; }

    public bool IsInUse => Used.IsWithin(InUseFor);

    public bool IsServing => Served.IsWithin(EndpointHealth.CheckInterval);

    public bool IsMember => Listed.IsWithin(MemberFor);

    /// <summary>Gets whether a call has just failed here, so that other ready nodes go first.</summary>
    public bool IsAvoided => _failed.IsWithin(AvoidedFor);

    /// <summary>Gets whether a call may go here without a look at other nodes.</summary>
    public bool IsEligible => Health.IsReady && !IsAvoided;

    /// <inheritdoc cref="ChannelTraffic.IsSending"/>
    public bool IsSending => Array.Exists(_connections, each => each.Channel.Http.Traffic.IsSending);

    private bool IsReceiving => Array.Exists(_connections, each => each.Channel.Http.Traffic.IsReceiving);

    /// <summary>Tells whether a failure only shows load. A node that has just served other calls or moved data is
    /// neither frozen nor cut off.</summary>
    public bool IsOnlyBusy(CallException failure, ReplicationError? error, TimeSpan waited) => error is not null
        ? IsServing && error.Reason == RejectReason.Overloaded
        : failure.StatusCode == StatusCode.DeadlineExceeded && (!failure.WasNeverSent || failure.WasUnderWay)
            && ((IsServing && Served.IsWithin(waited / 2)) || IsSending || (IsReceiving && Health.IsResponsive));

    /// <summary>Avoids the node for a moment, even as the leader, and checks it before the next call.</summary>
    public void Avoid()
    {
        _failed.Record();
        if (!Health.TryReconnect())
        {
            Health.Invalidate();
        }
    }

    /// <summary>Fails the pipelined calls that wait for this node, so that their callers can use another.</summary>
    public void AbortPipelinedCalls() => Array.ForEach(_connections, connection => connection.AbortPipelinedCalls());

    /// <summary>Chooses the connection whose turn it is.</summary>
    /// <param name="isPipelined">Whether the call goes on the stream: a turn lasts while such calls can leave in one
    /// write.</param>
    public NodeConnection NextConnection(bool isPipelined)
    {
        NodeConnection current = At(Volatile.Read(ref _turn));
        return _connections.Length == 1 || (isPipelined && current.HasRoomInNextWrite)
            ? current
            : At(Interlocked.Increment(ref _turn));
    }

    public void Dispose()
    {
        Uploads.Dispose();
        foreach (NodeConnection connection in _connections)
        {
            connection.Dispose();
        }
    }

    // Only a node in use is checked, and a large request may take longer than that lasts.
    private bool IsWorking()
    {
        Used.Record();
        return Health.IsReady || IsServing;
    }

    private NodeActivity ObserveActivity()
    {
        Used.Record();
        return IsSending ? NodeActivity.Receiving
            : Health.IsResponsive && !IsAvoided ? NodeActivity.Idle
            : NodeActivity.Lost;
    }

    private NodeConnection At(uint turn) => _connections[turn % (uint)_connections.Length];
}
