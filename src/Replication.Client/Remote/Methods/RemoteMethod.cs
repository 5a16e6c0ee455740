using Google.Protobuf;
using Grpc.Core;
using Replication.Errors;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Kv;

namespace Replication.Grpc.Remote;

using RequestId = Replication.Grpc.Api.V1.RequestId;

/// <summary>Describes one gRPC method to the client, to forwarding nodes and to the access check.</summary>
internal abstract class RemoteMethod(string name, CallKind kind, AccessRule access)
{
    public const string Package = "replication.v1";

    /// <summary>Gets the service and the method, such as <c>KeyValue/Put</c>.</summary>
    public string Name => name;

    public string Path { get; } = $"/{Package}.{name}";

    /// <summary>Gets the name under which a request with a stamp is sent; null if that is the same.</summary>
    public string? StampedName { get; init; }

    /// <summary>Gets when a request without a request id or a stamp may be repeated.</summary>
    public CallKind Kind => kind;

    public bool IsRead => kind is CallKind.Read or CallKind.LocalRead;

    public AccessRule Access => access;

    /// <summary>Gets whether the receiving node serves a request that names a group, and never forwards it.</summary>
    public bool IsNodeLocal { get; init; }

    /// <summary>Gets the path under which a request is sent.</summary>
    public abstract string PathOf(object request);

    /// <summary>Gets the group that a request names; null if the method has none.</summary>
    public abstract string? GroupOf(object? request);

    /// <summary>Gets the group whose replicas serve a request; null if any node does.</summary>
    public string? RoutedGroupOf(object? request) => IsNodeLocal ? null : GroupOf(request);

    /// <summary>Gets the partition with the keys of a request for a whole store; null if no single one can serve it.
    /// </summary>
    /// <exception cref="ArgumentException">The request is malformed.</exception>
    public abstract string? PartitionOf(object request, int count);

    /// <summary>Redirects a request for a whole store to its keys' partition. False if no single one can serve it.
    /// </summary>
    /// <exception cref="ArgumentException">The request is malformed.</exception>
    public abstract bool TrySelectPartition(object request, int count);

    /// <summary>Gets the ranges whose data the response may contain or depend on.</summary>
    /// <exception cref="ArgumentException">The request is malformed.</exception>
    public abstract IEnumerable<KeyRange> RevealedBy(object request);

    /// <summary>Gets the words that audit events add to the name. They are untrusted text.</summary>
    public abstract IEnumerable<string> AuditWordsOf(object? request);

    public abstract LinkAction LinkActionOf(object request);
}

/// <inheritdoc/>
internal sealed class RemoteMethod<TRequest, TResponse>(
    string name, CallKind kind, AccessRule access, Func<TRequest, string>? group = null)
    : RemoteMethod(name, kind, access), IRemoteMethod<TRequest, TResponse>
    where TRequest : class, IMessage<TRequest>, new()
    where TResponse : class, IMessage<TResponse>, new()
{
    private Method<TRequest, TResponse>? _plain;
    private Method<TRequest, TResponse>? _stamped;

    /// <summary>Gets the keys that choose a partition, and how the request is redirected to it.</summary>
    public (Func<TRequest, IEnumerable<KeyRange>> Of, Action<TRequest, string> SetGroup) Keys { get; init; }

    /// <summary>Gets the ranges that the response reveals, if they are not the <see cref="Keys"/>.</summary>
    public Func<TRequest, IEnumerable<KeyRange>>? Reveals { get; init; }

    public Func<TRequest, ReadOptions?>? Options { get; init; }

    /// <summary>Gets the field for a request id or a stamp.</summary>
    public (Func<TRequest, RequestId?> Of, Action<TRequest, RequestId?> Set) Id { get; init; }

    public Func<TRequest, IEnumerable<string>>? AuditWords { get; init; }

    public Func<TRequest, LinkAction>? Link { get; init; }

    public Func<TResponse, ResponseHeader?>? Header { get; init; }

    /// <summary>Gets what finds the leader in a response without a <see cref="Header"/>.</summary>
    public Func<TResponse, NodeHint?>? Leader { get; init; }

    /// <summary>Gets how the call travels on the shared stream.</summary>
    public (Func<TRequest, PipelinedCall> Wrap, Func<PipelinedAnswer, TResponse> Unwrap) Pipeline { get; init; }

    /// <summary>Gets whether some servers take the call only as a unary one, as those of release 0.5 do.</summary>
    public bool MayNeedUnary { get; init; }

    /// <summary>Gets whether the call must not wait in a backlog. A node admits its unary form first.</summary>
    public bool IsEssential { get; init; }

    /// <summary>Gets what tells that a response may be too large for the shared stream.</summary>
    public Func<TRequest, bool>? IsLarge { get; init; }

    /// <summary>Gets what finds a part of the pooled buffer that holds a request's data.</summary>
    public Func<TRequest, ReadOnlyMemory<byte>>? Pooled { get; init; }

    public UnaryMethod<TRequest, TResponse> Stub => field ??= (channel, request, options) =>
        channel.Invoker.AsyncUnaryCall(MethodFor(request), null, options, request);

    RemoteMethod IRemoteMethod<TRequest, TResponse>.Descriptor => this;

    // Only CallAsync has the way back to a unary call.
    (Func<TRequest, PipelinedCall> Wrap, Func<PipelinedAnswer, TResponse> Unwrap)
        IRemoteMethod<TRequest, TResponse>.Pipeline => MayNeedUnary ? default : Pipeline;

    public override string PathOf(object request) => MethodFor((TRequest)request).FullName;

    public override string? GroupOf(object? request) => group?.Invoke((TRequest)request!);

    public override string? PartitionOf(object request, int count)
    {
        // Each partition numbers its sessions and revisions, so the same number means something else in another.
        var typed = (TRequest)request;
        if (Keys.Of is null || Id.Of?.Invoke(typed) is { SessionId: > 0 } || HasRevision(Options?.Invoke(typed))
            || Keys.Of(typed).Select(range => KeyOwnership.PartitionOf(range, count)).Distinct().ToArray()
                is not [int only])
        {
            return null;
        }

        return new Primitives.PartitionName(group!(typed), only, count).ToString();
    }

    public override bool TrySelectPartition(object request, int count)
    {
        if (PartitionOf(request, count) is not { } partition)
        {
            return false;
        }

        Keys.SetGroup((TRequest)request, partition);
        return true;
    }

    public override IEnumerable<KeyRange> RevealedBy(object request) =>
        (Reveals ?? Keys.Of)?.Invoke((TRequest)request) ?? [];

    public override IEnumerable<string> AuditWordsOf(object? request) => AuditWords?.Invoke((TRequest)request!) ?? [];

    public override LinkAction LinkActionOf(object request) => Link!((TRequest)request);

    public CallKind KindOf(TRequest request) => Id.Of?.Invoke(request) is null ? Kind : CallKind.RepeatableWrite;

    public bool TakesStamps => Id.Set is not null;

    public TRequest WithStamp(TRequest request, RequestId? stamp, bool wasSent)
    {
        // An earlier attempt may still be serializing the request.
        request = wasSent ? request.Clone() : request;
        Id.Set(request, stamp);
        return request;
    }

    public ResponseHeader? HeaderOf(TResponse response) => Header?.Invoke(response);

    public NodeHint? LeaderOf(TResponse response) => Leader is null ? HeaderOf(response)?.Leader : Leader(response);

    public int SizeOf(TRequest request) => request.CalculateSize();

    public bool IsPipelined(TRequest request, int bytes) =>
        Pipeline.Wrap is not null && IsLarge?.Invoke(request) != true && bytes <= PipelinedCall.MaxBytes;

    public async ValueTask<TResponse> CallAsync(
        NodeConnection node, TRequest request, bool isPipelined, CallLimits options)
    {
        if (isPipelined && !(MayNeedUnary && node.IsOlderRelease) && !(IsEssential && node.HasBacklog))
        {
            try
            {
                return Pipeline.Unwrap(await node.CallAsync(Pipeline.Wrap(request), options).ConfigureAwait(false));
            }
            catch (CallException refusal) when (MayNeedUnary && MayPassAsUnary(refusal))
            {
                if (refusal.StatusCode == StatusCode.Unimplemented)
                {
                    node.NoteOlderRelease();
                }
            }
        }

        RequestSize.Check(request);
        return await node.Channel.UnaryAsync(Stub, request, options).ConfigureAwait(false);
    }

    private static bool HasRevision(ReadOptions? options) => options is not null
        && (options.Revision != 0 || options.HistoryId != 0 || options.Fallbacks.Any(f => HasRevision(f.Options)));

    private Method<TRequest, TResponse> Bind(string route)
    {
        string[] parts = route.Split('/');
        return new(
            MethodType.Unary, $"{Package}.{parts[0]}", parts[1], MarshallerOf(Pooled), MarshallerOf<TResponse>(null));
    }

    private static Marshaller<T> MarshallerOf<T>(Func<T, ReadOnlyMemory<byte>>? findPooled)
        where T : IMessage<T>, new()
    {
        MessageParser<T> parser = new(() => new());
        return new(
            (message, context) =>
            {
                // An attempt that was given up may get here while its call ends, or later. Then it fails.
                ReadOnlyMemory<byte> pooled = findPooled?.Invoke(message) ?? default;
                Primitives.PooledBuffer.Retain(pooled);
                context.SetPayloadLength(message.CalculateSize());
                message.WriteTo(context.GetBufferWriter());
                Primitives.PooledBuffer.Release(pooled);
                context.Complete();
            },
            context => parser.ParseFrom(context.PayloadAsReadOnlySequence()));
    }

    // None of these has had an effect. A gateway calls every request invalid that its stream does not take.
    private bool MayPassAsUnary(CallException failure) =>
        failure.IsFromServer && ErrorDetails.Find(failure) is var error
        && error?.Outcome != Api.V1.WriteOutcome.Indeterminate
        && (failure.StatusCode is StatusCode.Unimplemented or StatusCode.InvalidArgument
            || (IsEssential && error?.Reason == Api.V1.RejectReason.Overloaded));

    private Method<TRequest, TResponse> MethodFor(TRequest request) =>
        StampedName is null || Id.Of(request) is null ? _plain ??= Bind(Name) : _stamped ??= Bind(StampedName);
}

/// <summary>Calls a described method on one node, without retries.</summary>
internal static class RemoteMethodExtensions
{
    public static Task<TResponse> UnaryAsync<TRequest, TResponse>(
        this NodeChannel channel, RemoteMethod<TRequest, TResponse> method, TRequest request, CallLimits limits)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() => channel.UnaryAsync(method.Stub, request, limits);
}
