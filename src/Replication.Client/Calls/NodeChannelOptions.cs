using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Grpc.Authentication;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Calls;

/// <summary>How a channel connects.</summary>
internal sealed record NodeChannelOptions
{
    /// <summary>Gets what performs the TLS handshake on a new connection; null for plain text.</summary>
    public Func<Stream, CancellationToken, Task<Stream>>? Tls { get; init; }

    /// <summary>Gets the source of the bearer token; null for none.</summary>
    public ClientTokens? Tokens { get; init; }

    /// <summary>Gets whether a node makes the calls, for its own host unless they say otherwise.</summary>
    public bool IsFromNode { get; init; }

    /// <summary>Gets what is called when a response tells where a placed group is.</summary>
    public Action<Api.V1.GroupRoute?>? RouteReceived { get; init; }

    /// <summary>Gets the longest time to wait for a connection, TLS handshake included.</summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Gets after how much silence the server is asked whether it is still there, while calls run. At least 1 s.
    /// </summary>
    public TimeSpan KeepAliveInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Gets how long its answer may take before the connection is given up. At least 1 s.</summary>
    public TimeSpan KeepAliveTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Gets whether more connections are opened when one has no stream left.</summary>
    public bool AllowsManyConnections { get; init; }

    /// <summary>Gets how many unread bytes the server may send on a stream at first; at most 16 MiB.</summary>
    public int StreamWindowBytes { get; init; } = 2 << 20;

    /// <summary>Gets the limit of a received message.</summary>
    public int MaxMessageBytes { get; init; } = BoundedGzip.MaxMessageBytes;

    /// <summary>Gets how long a connection without calls stays open.</summary>
    public TimeSpan IdleTimeout { get; init; } = Timeout.InfiniteTimeSpan;

    /// <summary>Gets what is called whenever bytes arrive, even within a TLS record; null for nothing.</summary>
    public Action? Received { get; init; }

    /// <summary>Gets for how long a transfer may stand still before it no longer counts as progress.</summary>
    public TimeSpan StallTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Gets what is called whenever some kilobytes have arrived; null for nothing.</summary>
    public Action? Responded { get; init; }

    /// <summary>Gets what tells that the node works, so that a large request gains nothing by a resend.</summary>
    public Func<bool>? IsNodeServing { get; init; }

    /// <summary>Gets which of the host's addresses to try first, counted round-robin.</summary>
    public uint FirstAddress { get; init; }

    /// <summary>Gets the resolver of host names.</summary>
    public HostResolver Resolver { get; init; } = HostResolver.Default;

    /// <summary>Gets the clock of deadlines.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    public ILogger Logger { get; init; } = NullLogger.Instance;
}
