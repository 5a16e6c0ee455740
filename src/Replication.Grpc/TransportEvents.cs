using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;

namespace Replication.Grpc;

/// <summary>Log lines of the network, ids 2000 to 2999.</summary>
internal static partial class TransportEvents
{
    [LoggerMessage(2001, LogLevel.Debug, "Call {Path} passed its deadline: {Reason}")]
    public static partial void CallPassedItsDeadline(this ILogger logger, string? path, string reason);

    [LoggerMessage(2002, LogLevel.Error, "The handler of {Path} failed; its caller gets status Unknown.")]
    public static partial void HandlerFailed(this ILogger logger, string? path, Exception error);

    [LoggerMessage(2010, LogLevel.Information, "Node {NodeId} listens on {Address}.")]
    public static partial void Listening(this ILogger logger, int nodeId, Uri address);

    [LoggerMessage(2011, LogLevel.Warning,
        "Node {NodeId} allows PLAIN TEXT traffic beyond loopback, "
        + "because AllowPlaintextBeyondLoopback is set: anyone on the network can read and modify data.")]
    public static partial void PlaintextBeyondLoopback(this ILogger logger, int nodeId);

    [LoggerMessage(2012, LogLevel.Information, "Client connections are limited to {Limit} by {Source}.")]
    public static partial void ConnectionLimit(this ILogger logger, int limit, string source);

    [LoggerMessage(2013, LogLevel.Warning, "New clients are being rejected. {Reason}")]
    public static partial void ConnectionLimitReached(this ILogger logger, string reason);

    [LoggerMessage(2014, LogLevel.Warning,
        "Open files could not be counted, so the connection limit stays at {Limit}: {Reason}")]
    public static partial void ConnectionBudgetUnknown(this ILogger logger, int limit, string reason);

    [LoggerMessage(2024, LogLevel.Warning, "Certificate '{Subject}' expires at {Expiry:u}. Renew it.")]
    public static partial void CertificateExpiresSoon(this ILogger logger, string subject, DateTimeOffset expiry);

    [LoggerMessage(2025, LogLevel.Error,
        "Certificate '{Subject}' expired at {Expiry:u}. New connections fail until it is renewed.")]
    public static partial void CertificateExpired(this ILogger logger, string subject, DateTimeOffset expiry);

    [LoggerMessage(2030, LogLevel.Information, "Connected to node {Peer} at {Address}, protocol version {Version}.")]
    public static partial void PeerConnected(this ILogger logger, int peer, Uri address, int version);

    [LoggerMessage(2031, LogLevel.Information, "The connection to node {Peer} at {Address} is lost: {Reason}")]
    public static partial void PeerLost(this ILogger logger, int peer, Uri address, string reason);

    [LoggerMessage(2032, LogLevel.Warning,
        "Node {Peer} at {Address} can't be reached: {Reason}. Further failures with this reason are not logged.")]
    public static partial void PeerUnreachable(this ILogger logger, int peer, Uri address, string reason);

    [LoggerMessage(2033, LogLevel.Warning, "A peer stream from {Address} is refused: {Reason}")]
    public static partial void PeerRefused(this ILogger logger, string address, string reason);

    [LoggerMessage(2034, LogLevel.Error,
        "Node {Peer} sent a malformed message, so its stream was closed: {Reason}")]
    public static partial void PeerMessageMalformed(this ILogger logger, int peer, string reason);

    [LoggerMessage(2035, LogLevel.Debug, "Node {Peer} opened its {Stream} stream.")]
    public static partial void PeerStreamOpened(this ILogger logger, int peer, PeerStream stream);

    [LoggerMessage(2036, LogLevel.Information,
        "Node {Peer} connected, but is not in any membership known to this node. "
        + "While it is connected, its messages are accepted and responses go to {Address}.")]
    public static partial void StrangerEntered(this ILogger logger, int peer, Uri address);

    [LoggerMessage(2037, LogLevel.Information, "Node {Peer} is no longer contacted at {Address}.")]
    public static partial void PeerRetired(this ILogger logger, int peer, Uri address);

    [LoggerMessage(2038, LogLevel.Error, "Node {Peer} is a member, but its address cannot be used: {Reason}")]
    public static partial void MemberWithoutWay(this ILogger logger, int peer, string reason);

    public static void ConnectionFailed(
        this ILogger logger, LogLevel level, ConnectionContext connection, Exception error) =>
        logger.ConnectionFailed(
            level,
            connection.RemoteEndPoint,
            error is OperationCanceledException and not ConnectionAbortedException
                ? "Its handshake timed out."
                : error.Message);

    [LoggerMessage(EventId = 2039, Message = "The connection from {Address} failed: {Reason}")]
    private static partial void ConnectionFailed(this ILogger logger, LogLevel level, EndPoint? address, string reason);

    [LoggerMessage(2040, LogLevel.Information, "Node {NodeId} is ready.")]
    public static partial void Ready(this ILogger logger, int nodeId);

    [LoggerMessage(2041, LogLevel.Information, "Node {NodeId} is not ready: {Reason}.")]
    public static partial void NotReady(this ILogger logger, int nodeId, string reason);

    [LoggerMessage(2070, LogLevel.Warning, "State machine '{Group}' threw on a remote command or query.")]
    public static partial void StateMachineInputFailed(this ILogger logger, string group, Exception error);

    [LoggerMessage(2080, LogLevel.Warning,
        "No access policy is set, so every client of {Address} may use all data. Name a policy file in the setting "
        + "Policy (--policy).")]
    public static partial void NoPolicy(this ILogger logger, Uri address);

    [LoggerMessage(2089, LogLevel.Warning,
        "The access policy names '{Store}', which this server does not have. Check the spelling of its rules.")]
    public static partial void PolicyStoreUnknown(this ILogger logger, string store);

    [LoggerMessage(2081, LogLevel.Error, "The token keys were not loaded; any previous keys stay in use. {Reason}")]
    public static partial void TokenKeysNotLoaded(this ILogger logger, string reason);

    [LoggerMessage(2082, LogLevel.Error,
        "AuditLog is '{Log}', but this node has no such replicated log. Add it to keep audit events there.")]
    public static partial void AuditLogMissing(this ILogger logger, string log);

    [LoggerMessage(2083, LogLevel.Warning,
        "The gateway at {Address} uses plain text beyond loopback: anyone on the network can read data and tokens.")]
    public static partial void PlaintextGateway(this ILogger logger, Uri address);
}
