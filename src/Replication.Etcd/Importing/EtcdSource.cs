using System.Net.Security;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Replication.Etcd.Protocol;

namespace Replication.Etcd.Importing;

/// <summary>Reads an etcd cluster through one of its members. It never writes.</summary>
internal sealed class EtcdSource(Uri address, TimeSpan timeout, SslClientAuthenticationOptions? tls = null)
    : IDisposable
{
    private const int MaxResponseBytes = 32 << 20;
    private const int MaxPageKeys = 16_384;
    private const int MaxAttempts = 6;

    private static readonly ByteString Unbounded = ByteString.CopyFrom(0);

    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(address, new()
    {
        HttpClient = new(new SocketsHttpHandler { UseProxy = false, SslOptions = tls ?? new() })
        {
            Timeout = Timeout.InfiniteTimeSpan,
        },
        DisposeHttpClient = true,
        MaxReceiveMessageSize = MaxResponseBytes,
    });

    private string? _token;
    private bool _hasReplied;

    public (string User, string Password)? Login { get; init; }

    public void Dispose() => _channel.Dispose();

    /// <summary>Reads the cluster's id and current revision linearizably.</summary>
    public async Task<ResponseHeader> ReadHeaderAsync(CancellationToken token) =>
        (await RangeAsync(new() { Key = Unbounded, CountOnly = true }, token).ConfigureAwait(false)).Header;

    public async Task<long> CountAsync(long revision, CancellationToken token) => (await RangeAsync(
        new() { Key = Unbounded, RangeEnd = Unbounded, Revision = revision, CountOnly = true }, token)
        .ConfigureAwait(false)).Count;

    /// <summary>Reads all keys. etcd limits a page by keys only, so the limit follows the size of the values.</summary>
    public async IAsyncEnumerable<RangeResponse> ReadPagesAsync(
        long revision, [EnumeratorCancellation] CancellationToken token)
    {
        RangeRequest request = new() { Key = Unbounded, RangeEnd = Unbounded, Revision = revision, Limit = 16 };
        while (true)
        {
            RangeResponse page;
            try
            {
                page = await RangeAsync(request, token).ConfigureAwait(false);
            }
            catch (ReplicationException error) when (request.Limit > 1
                && error.InnerException is RpcException { StatusCode: StatusCode.ResourceExhausted })
            {
                request.Limit = Math.Max(1, request.Limit / 8);
                continue;
            }

            yield return page;
            if (!page.More || page.Kvs.Count == 0)
            {
                yield break;
            }

            request.Key = UnsafeByteOperations.UnsafeWrap((byte[])[.. page.Kvs[^1].Key.Span, 0]);
            long fitting = request.Limit * (MaxResponseBytes / 8) / page.CalculateSize();
            request.Limit = Math.Clamp(fitting, 1, Math.Min(4 * request.Limit, MaxPageKeys));
        }
    }

    public async Task<IEnumerable<long>> ListLeasesAsync(CancellationToken token) => (await CallAsync(
        options => new Lease.LeaseClient(_channel).LeaseLeasesAsync(new(), options).ResponseAsync, token)
        .ConfigureAwait(false)).Leases.Select(lease => lease.ID);

    /// <summary>Gets the seconds for which a lease was granted; 0 if it has ended.</summary>
    public async Task<long> ReadTtlAsync(long id, CancellationToken token) => (await CallAsync(
        options => new Lease.LeaseClient(_channel).LeaseTimeToLiveAsync(new() { ID = id }, options).ResponseAsync,
        token).ConfigureAwait(false)).GrantedTTL;

    /// <summary>Finds a change in a range of revisions that the end of a lease does not explain.</summary>
    public Task<KeyValue?> FindWriteAsync(long after, long through, CancellationToken token) => CallAsync<KeyValue?>(
        async options =>
        {
            using var call = new Protocol.Watch.WatchClient(_channel).Watch(options);
            WatchCreateRequest create = new()
            {
                Key = Unbounded,
                RangeEnd = Unbounded,
                StartRevision = after + 1,
                PrevKv = true,
                Fragment = true,
            };
            await call.RequestStream.WriteAsync(new() { CreateRequest = create }, token).ConfigureAwait(false);
            await foreach (WatchResponse batch in call.ResponseStream.ReadAllAsync(token).ConfigureAwait(false))
            {
                if (batch.Canceled)
                {
                    // A watch reports an expired token only as text.
                    throw new RpcException(batch.CompactRevision > 0
                        ? new(StatusCode.OutOfRange, $"revision {after + 1} has been compacted")
                        : new(StatusCode.Unauthenticated, batch.CancelReason));
                }

                foreach (Event change in batch.Events.DistinctBy(LeaseEndedBy))
                {
                    long lease = LeaseEndedBy(change);
                    if (lease == 0 || await ReadTtlAsync(lease, token).ConfigureAwait(false) > 0)
                    {
                        return change.Kv;
                    }
                }

                if (batch is { Fragment: false, Events: [.., var last] } && last.Kv.ModRevision >= through)
                {
                    return null;
                }
            }

            throw new RpcException(new(StatusCode.Unavailable, "the watch ended"));
        },
        token);

    private static long LeaseEndedBy(Event change) =>
        change.Type == Event.Types.EventType.Delete ? change.PrevKv?.Lease ?? 0 : 0;

    private Task<RangeResponse> RangeAsync(RangeRequest request, CancellationToken token) =>
        CallAsync(options => new KV.KVClient(_channel).RangeAsync(request, options).ResponseAsync, token);

    private async Task<T> CallAsync<T>(Func<CallOptions, Task<T>> call, CancellationToken token)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                CallOptions options = new(deadline: DateTime.UtcNow + timeout, cancellationToken: token);
                T result = await call(await SignAsync(options).ConfigureAwait(false)).ConfigureAwait(false);
                _hasReplied = true;
                return result;
            }
            catch (RpcException error)
            {
                token.ThrowIfCancellationRequested();
                if (!_hasReplied || attempt == MaxAttempts || error.StatusCode is not (StatusCode.Unavailable
                    or StatusCode.DeadlineExceeded or StatusCode.Unauthenticated or StatusCode.Internal))
                {
                    throw Explain(error);
                }

                // A token expires, and a restarted member may have forgotten it.
                _token = null;
                await Task.Delay(100 << attempt, token).ConfigureAwait(false);
            }
        }
    }

    private async Task<CallOptions> SignAsync(CallOptions options)
    {
        if (Login is not var (user, password))
        {
            return options;
        }

        string token = _token ??= (await new Protocol.Auth.AuthClient(_channel)
            .AuthenticateAsync(new() { Name = user, Password = password }, options).ConfigureAwait(false)).Token;
        return options.WithHeaders(new() { { "token", token } });
    }

    private ReplicationException Explain(RpcException error)
    {
        string detail = error.Status.DebugException?.GetBaseException().Message ?? error.Status.Detail;
        string advice = error.StatusCode switch
        {
            StatusCode.OutOfRange => "Stop its clients, and any automatic compaction.",
            StatusCode.InvalidArgument or StatusCode.Unauthenticated or StatusCode.FailedPrecondition =>
                "Check --etcd-user and its password.",
            StatusCode.PermissionDenied => "Use an etcd user who may read all keys.",
            StatusCode.DeadlineExceeded => "Check that it has a leader, or raise --timeout.",
            _ => "Check that this is its client address, whether it uses http or https, and the certificates.",
        };
        return new(
            $"Cannot read etcd at {address.GetLeftPart(UriPartial.Authority)}: "
            + $"{(detail is "" ? $"{error.StatusCode}" : detail.TrimEnd('.'))}. {advice}", error);
    }
}
