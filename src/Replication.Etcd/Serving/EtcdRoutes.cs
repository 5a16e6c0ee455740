using Google.Protobuf;
using Grpc.Core;
using Grpc.Health.V1;
using Microsoft.AspNetCore.Http;
using Replication.Etcd.Authentication;
using Replication.Etcd.Calls;
using Replication.Etcd.Json;
using Replication.Etcd.Kv;
using Replication.Etcd.Leases;
using Replication.Etcd.Members;
using Replication.Etcd.Protocol;
using Replication.Etcd.Watching;

namespace Replication.Etcd.Serving;

/// <summary>Everything that the port serves, by gRPC method and by JSON path.</summary>
internal sealed class EtcdRoutes
{
    public const string WrongPort = "This is the node's etcd port. Use its own port, as in its member address.";

    private const string Package = "etcdserverpb.";

    private readonly CallPipeline _pipeline;
    private readonly EtcdStore _store;
    private readonly HealthChecks _health;
    private readonly GrpcMethods _grpc = new();
    private readonly Dictionary<string, RequestDelegate> _posts = [];
    private readonly long _maxJsonBytes;

    public EtcdRoutes(
        CallPipeline pipeline, EtcdStore store, EtcdAuthenticator authenticator, MemberDirectory members,
        MaintenanceService maintenance, CancellationToken stopping)
    {
        (_pipeline, _store, _health) = (pipeline, store, new(store, maintenance, stopping));

        // Encoding takes several copies. The minimum exceeds the result of any write.
        _maxJsonBytes = Math.Clamp(store.Replica.Environment.MemoryLimitBytes / 32, 8 << 20, 256 << 20);
        KvService kv = new(store);
        Unary<RangeRequest, RangeResponse>("KV/Range", ["kv/range"], kv.RangeAsync);
        Unary<PutRequest, PutResponse>("KV/Put", ["kv/put"], kv.PutAsync);
        Unary<DeleteRangeRequest, DeleteRangeResponse>("KV/DeleteRange", ["kv/deleterange"], kv.DeleteRangeAsync);
        Unary<TxnRequest, TxnResponse>("KV/Txn", ["kv/txn"], kv.TxnAsync);
        Unary<CompactionRequest, CompactionResponse>("KV/Compact", ["kv/compaction"], kv.CompactAsync);
        WatchTurns turns = new();
        Duplex<WatchRequest, WatchResponse>(
            "Watch/Watch", "watch", (stream, call) => new WatchSession(store, turns, stream, call).RunAsync());

        LeaseService leases = new(store);
        Unary<LeaseGrantRequest, LeaseGrantResponse>("Lease/LeaseGrant", ["lease/grant"], leases.GrantAsync);
        Unary<LeaseRevokeRequest, LeaseRevokeResponse>(
            "Lease/LeaseRevoke", ["lease/revoke", "kv/lease/revoke"], leases.RevokeAsync);
        Unary<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse>(
            "Lease/LeaseTimeToLive", ["lease/timetolive", "kv/lease/timetolive"], leases.TimeToLiveAsync);
        Unary<LeaseLeasesRequest, LeaseLeasesResponse>(
            "Lease/LeaseLeases", ["lease/leases", "kv/lease/leases"], leases.LeasesAsync);
        Duplex<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
            "Lease/LeaseKeepAlive", "lease/keepalive", new KeepAliveStream(store, leases).RunAsync);

        Unary<StatusRequest, StatusResponse>(
            "Maintenance/Status", ["maintenance/status"], (_, _) => new(maintenance.Status()));
        Unary<AlarmRequest, AlarmResponse>(
            "Maintenance/Alarm", ["maintenance/alarm"], (request, _) => new(maintenance.Alarm(request)));
        Unary<DefragmentRequest, DefragmentResponse>(
            "Maintenance/Defragment", ["maintenance/defragment"], (_, call) => new(maintenance.Defragment(call)));
        Unary<AuthenticateRequest, AuthenticateResponse>(
            "Auth/Authenticate", ["auth/authenticate"], authenticator.AuthenticateAsync, isPublic: true);

        // Patroni lists the members before it logs in.
        Unary<MemberListRequest, MemberListResponse>(
            "Cluster/MemberList", ["cluster/member/list"], members.ListAsync, authenticator.AcceptsPasswords);
        _grpc.AddUnary<HealthCheckRequest, HealthCheckResponse>("grpc.health.v1.Health/Check", _health.CheckAsync);
        _grpc.AddDuplex<HealthCheckRequest, HealthCheckResponse>(
            "grpc.health.v1.Health/Watch", (stream, _, aborted) => _health.WatchAsync(stream, aborted));
        foreach ((string path, RequestDelegate handler) in _grpc.Build())
        {
            _posts.Add(path, handler);
        }
    }

    public RequestDelegate? Metrics { get; init; }

    public Task ServeAsync(HttpContext http) =>
        HttpMethods.IsPost(http.Request.Method) && _posts.TryGetValue(http.Request.Path.Value ?? "", out var handler)
            ? handler(http)
            : ServeOtherAsync(http, http.Request.Path.Value ?? "");

    private Task ServeOtherAsync(HttpContext http, string path)
    {
        if (_health.TryServe(http, path) is { } check)
        {
            return check;
        }

        string unsupported = "Replication does not support this call of the etcd API"
            + (path.EndsWith("/snapshot", StringComparison.OrdinalIgnoreCase) ? "; use 'replication backup'" : "");
        switch (path)
        {
            case "/version":
                const string Version = MaintenanceService.Version;
                return JsonGateway.SendAsync(http, 200, new() { ["etcdserver"] = Version, ["etcdcluster"] = Version });
            case "/metrics" when Metrics is { } scrape:
                // Collecting must not occupy a socket thread.
                return Task.Run(() => scrape(http));
            case var _ when _posts.ContainsKey(path):
                (http.Response.StatusCode, http.Response.Headers.Allow) = (405, HttpMethods.Post);
                break;
            case var _ when path.StartsWith("/replication.v1.", StringComparison.Ordinal):
                GrpcMethods.Refuse(http, new(StatusCode.Unimplemented, WrongPort));
                break;
            case var _ when http.Request.ContentType?.StartsWith("application/grpc", StringComparison.Ordinal) == true:
                GrpcMethods.Refuse(http, EtcdErrors.Unsupported(unsupported).Status);
                break;
            case var _ when path.StartsWith("/v3", StringComparison.Ordinal):
                return JsonGateway.FailAsync(http, EtcdErrors.Unsupported(unsupported).Status);
            default:
                http.Response.StatusCode = 404;
                break;
        }

        return Task.CompletedTask;
    }

    private void Unary<TRequest, TResponse>(
        string method, string[] paths, Func<TRequest, EtcdCall, ValueTask<TResponse>> handler, bool isPublic = false)
        where TRequest : class, IMessage, new()
        where TResponse : class, IMessage, new()
    {
        UnaryRoute<TRequest, TResponse> route = new(Package + method, handler, isPublic);
        _grpc.AddUnary<TRequest, TResponse>(route.Operation, (request, call) =>
        {
            Task<TResponse> response = _pipeline.UnaryAsync(route, request, call.GetHttpContext(), call);
            return CallPipeline.IsList(request) ? ListWriter.SendIfLongAsync(response, call) : response;
        });
        MapJson(paths, ServeJsonAsync);

        Task ServeJsonAsync(HttpContext http) => JsonGateway.UnaryAsync<TRequest, TResponse>(
            http, _store, _maxJsonBytes, request => _pipeline.UnaryAsync(route, request, http, grpc: null));
    }

    private void Duplex<TRequest, TResponse>(
        string method, string path, Func<EtcdStream<TRequest, TResponse>, EtcdCall, Task> handler)
        where TRequest : class, IMessage, new()
        where TResponse : class, IMessage, new()
    {
        string operation = Package + method;
        _grpc.AddDuplex<TRequest, TResponse>(
            operation, (stream, http, aborted) => _pipeline.StreamAsync(operation, handler, stream, http, aborted));
        MapJson([path], http => JsonGateway.StreamAsync<TRequest, TResponse>(
            http, _store, stream => _pipeline.StreamAsync(operation, handler, stream, http, http.RequestAborted)));
    }

    // Some clients still default to the prefixes of older etcd releases.
    private void MapJson(string[] paths, RequestDelegate handler)
    {
        foreach (string path in paths)
        {
            _posts["/v3/" + path] = _posts["/v3beta/" + path] = _posts["/v3alpha/" + path] = handler;
        }
    }
}
