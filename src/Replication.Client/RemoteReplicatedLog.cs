using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Remote;
using Replication.Kv;
using Replication.Log;
using Replication.Log.Machine;
using Replication.Sessions;
using RequestId = Replication.Sessions.RequestId;

namespace Replication.Grpc;

/// <summary>A replicated log, reached over gRPC. Thread-safe.</summary>
/// <remarks>Calls fail over and are retried like those of <see cref="RemoteKeyValueStore"/>.</remarks>
public sealed class RemoteReplicatedLog : IReplicatedLog
{
    private readonly RemoteCaller _caller;
    private readonly CopyRule? _acknowledgement;
    private readonly string _link;

    internal RemoteReplicatedLog(string name, RemoteCaller caller, WriteDurability durability = default)
    {
        (Name, _caller, _link) = (name, caller, durability.Link ?? "");
        _acknowledgement = durability.Link is null ? durability.Rule.ToApi() : TxnConversions.GeoGuard;
    }

    /// <summary>Gets the name of the group.</summary>
    public string Name { get; }

    /// <summary>Gets a view whose writes are acknowledged only when their copies also satisfy a rule.</summary>
    public RemoteReplicatedLog WithAcknowledgement(Raft.Quorums.CopyRule rule)
    {
        ArgumentNullException.ThrowIfNull(rule);
        return WithDurability(new WriteDurability(rule));
    }

    /// <inheritdoc cref="IReplicatedLog.WithDurability"/>
    public RemoteReplicatedLog WithDurability(WriteDurability durability) => new(Name, _caller, durability);

    IReplicatedLog IReplicatedLog.WithDurability(WriteDurability durability) => WithDurability(durability);

    /// <inheritdoc/>
    public ValueTask<LogAppendResult> AppendAsync(
        ReadOnlyMemory<byte> record, RequestId request = default, CancellationToken cancellationToken = default)
    {
        // The node checks its own limit, but would not receive a message this large.
        ArgumentOutOfRangeException.ThrowIfGreaterThan(record.Length, LogCommandCodec.RecordBytesMax);
        LogAppendRequest message = new()
        {
            Group = Name,
            Value = ApiConversions.Copy(record),
            Request = request.ToApi(),
            Acknowledgement = _acknowledgement,
            GeoLink = _link,
        };
        return WriteAsync(LogMethods.Append, message, request, cancellationToken);
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<LogRecord> ReadAsync(
        long from, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(from, 1);
        return new RemoteLogReader(Name, _caller).ReadAsync(from, consistency, cancellationToken);
    }

    /// <inheritdoc/>
    /// <remarks>The subscription resumes on another node without gaps or duplicates. Once a node has responded, it
    /// waits out an outage of any length.</remarks>
    /// <exception cref="Errors.QuorumUnavailableException">No node responded at the start, or the client was disposed.
    /// </exception>
    public IAsyncEnumerable<LogRecord> SubscribeAsync(long from, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(from, 1);
        return new RemoteLogReader(Name, _caller).SubscribeAsync(from, cancellationToken);
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<LogRecord> ReadAfterAsync(
        LogCursor cursor, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        new RemoteLogReader(Name, _caller, cursor)
            .ReadAsync(LogCursor.PositionAfter(cursor), consistency, cancellationToken);

    /// <inheritdoc/>
    public IAsyncEnumerable<LogRecord> SubscribeAfterAsync(
        LogCursor cursor, CancellationToken cancellationToken = default) =>
        new RemoteLogReader(Name, _caller, cursor).SubscribeAsync(LogCursor.PositionAfter(cursor), cancellationToken);

    /// <inheritdoc/>
    public ValueTask<LogAppendResult> TrimAsync(
        long before, RequestId request = default, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(before, 1);
        LogTrimRequest message = new()
        {
            Group = Name,
            Before = before,
            Request = request.ToApi(),
            Acknowledgement = _acknowledgement,
            GeoLink = _link,
        };
        return WriteAsync(LogMethods.Trim, message, request, cancellationToken);
    }

    /// <inheritdoc cref="IReplicatedLog.OpenSessionAsync"/>
    public ValueTask<ClientSession> OpenSessionAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        _caller.OpenSessionAsync(LogMethods.OpenSession, Name, timeout, cancellationToken);

    /// <inheritdoc cref="IReplicatedLog.CloseSessionAsync"/>
    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken = default) =>
        _caller.CloseSessionAsync(LogMethods.CloseSession, Name, session, cancellationToken);

    private async ValueTask<LogAppendResult> WriteAsync<TRequest>(
        RemoteMethod<TRequest, LogWriteResponse> method, TRequest message, RequestId request,
        CancellationToken cancellationToken)
    {
        RemoteResult<LogWriteResponse> result =
            await _caller.CallAsync(method, message, CallKinds.Of(request), cancellationToken).ConfigureAwait(false);
        if (result.Response is not { } response)
        {
            KeyValueWriteResult failed = RemoteOutcomes.OfFailedWrite(result, Name, cancellationToken);
            return new()
            {
                Outcome = failed.Outcome,
                Reason = failed.Reason,
                Detail = failed.Detail,
                Leader = failed.Leader,
                Id = failed.Id,
            };
        }

        return new()
        {
            Outcome = Primitives.WriteOutcome.Committed,
            Leader = RemoteOutcomes.LeaderOf(response.Header),
            Id = response.Header.Applied.ToLogId(),
            DataCopies = response.DataCopies,
            Position = response.Position,
        };
    }
}
