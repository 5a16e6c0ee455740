using Grpc.Core;
using Replication.Access;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Calls;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Gateways;

using ReadLevel = Replication.Grpc.Api.V1.ReadLevel;
using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Answers the reads of one caller from an <see cref="IGatewayReader"/>.</summary>
internal sealed class GatewayApi(string store, IGatewayReader reader, Caller? caller = null) : IPipelineApi
{
    public const string LackReason =
        "This server is a gateway, which serves only gets and scans. Send the request to a node of the cluster.";

    private static readonly ApiErrors StoreErrors = new(default, new());

    public string Store => store;

    // Keys belong to different sources, and a slow one must not delay the others.
    public bool SharesGets => false;

    public static RpcException ReadOnly() => Denials.ToStatus(
        RejectReason.InvalidArgument,
        "A gateway serves only gets and scans. Send writes, watches and calls for indexes to the cluster that owns the "
        + "key.");

    public static RpcException Lacks() => ErrorDetails.ToUnimplemented(LackReason);

    public GatewayApi For(ServerCallContext context) => new(store, reader, Caller.Of(context));

    IPipelineApi IPipelineApi.For(Caller? other) => new GatewayApi(store, reader, other);

    // Every read leaves the socket thread by itself.
    public bool IsLocal(GetRequest get) => false;

    public async ValueTask<PipelinedAnswer> AnswerAsync(PipelinedCall call, CancellationToken cancellationToken)
    {
        CallLimits limits = new(call.Timeout, cancellationToken);
        return call switch
        {
            { Get: { } get } => new() { Id = call.Id, Get = await GetAsync(get, limits).ConfigureAwait(false) },
            { Range: { } range } => new() { Range = await RangeAsync(range, limits).ConfigureAwait(false) },
            _ => throw ReadOnly(),
        };
    }

    public async ValueTask<PipelinedAnswer[]?> AnswerGetsAsync(
        PipelinedCall[] gets, ResponseHeader? confirmed, CancellationToken cancellationToken) =>
        [await AnswerAsync(gets[0], cancellationToken).ConfigureAwait(false)];

    public Task<GetResponse> GetAsync(GetRequest request, CallLimits limits) => RunAsync(request.Group, async () =>
    {
        (KeyValueReadResult result, var coverage) = await reader
            .GetAsync(request.Key.Memory, ReadOf(request, limits), limits.CancellationToken).ConfigureAwait(false);
        CheckSize(request.Key.Memory, result.Value);
        GetResponse response =
            KeyValueReads.ResponseOf(result, HeaderOf(result.Level).At(result.Position, result.Staleness));
        response.Table = result.Table ?? "";
        response.Coverage.Add(Checked(coverage, request.PartialResults));
        return response;
    });

    public Task<ScanResponse> RangeAsync(RangeRequest request, CallLimits limits) => RunAsync(request.Group, async () =>
    {
        GatewayRead read =
            ReadOf(request.Level, request.Options, request.UseDefaultLevel, request.PartialResults, limits);
        RangeQuery query = (request.Query ?? new()).ToStore();
        query.Validate();
        (KeyValuePage page, var coverage) =
            await reader.ReadRangeAsync(query, read, limits.CancellationToken).ConfigureAwait(false);
        foreach (KeyValueItem item in page.Items)
        {
            CheckSize(item.Key, item.Value);
        }

        return new ScanResponse
        {
            Header = HeaderOf(page.Level).At(page.Position, page.Staleness),
            Items = { page.Items.Map(ReadConversions.ToApi) },
            HasMore = page.HasMore,
            Count = page.Count,
            Filtered = caller?.Access.Policy.RightsOf(caller.Principal, store).ShowsAll(query.Range) == false
                || page.IsFiltered || coverage.Any(part => part.Status == GatewayCoverageStatus.Filtered),
            Coverage = { Checked(coverage, request.PartialResults) },
        };
    });

    public Task<ExplainResponse> ExplainAsync(GetRequest request, CallLimits limits) =>
        RunAsync(request.Group, async () => new ExplainResponse
        {
            Plan = await reader.ExplainAsync(request.Key.Memory, ReadOf(request, limits), limits.CancellationToken)
                .ConfigureAwait(false),
        });

    public void RequireStore(string group)
    {
        caller?.RequireVisible(group, "Open");
        if (group != store)
        {
            throw Denials.ToStatus(RejectReason.UnknownGroup, $"This gateway serves only the store '{store}'.");
        }
    }

    // An oversized message would end the client's shared stream, with all other calls on it.
    private static void CheckSize(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
    {
        if (value.Length > ResponseLimits.MaxValueBytes)
        {
            throw new NotSupportedException(
                $"The value of key '{DisplayText.OfKey(key.Span)}' has {value.Length} bytes, but a gateway sends at "
                + $"most {ResponseLimits.MaxValueBytes >> 20} MiB. Read keys only, or mount a view without the value.");
        }
    }

    // A client that has not opted in does not look at the coverage, and would take a gap for absent keys.
    private static IEnumerable<RangeCoverage> Checked(IEnumerable<GatewayCoverage> parts, PartialResults partial) =>
        parts.Select(part =>
            partial != PartialResults.Fail || part.Status is GatewayCoverageStatus.Ok or GatewayCoverageStatus.Filtered
                ? CoverageConversions.ToApi(part)
                : throw new ReplicationException($"The result from '{part.Source}' is incomplete: {part.Reason}"));

    private ResponseHeader HeaderOf(Replication.ReadLevel level) => new() { Group = store, Level = (ReadLevel)level };

    private GatewayRead ReadOf(GetRequest get, CallLimits limits) =>
        ReadOf(get.Level, get.Options, get.UseDefaultLevel, get.PartialResults, limits);

    private GatewayRead ReadOf(
        ReadLevel level, ReadOptions? options, bool useDefault, PartialResults partial, CallLimits limits)
    {
        ReadConsistency consistency = ReadConversions.ConsistencyOf(level, options, useDefault, standard: default);
        return Enum.IsDefined(partial)
            ? new(caller?.Principal, consistency, (GatewayPartialResults)partial) { Timeout = limits.Timeout }
            : throw new ArgumentException($"This gateway does not support partial_results {(int)partial}.");
    }

    private async Task<T> RunAsync<T>(string group, Func<Task<T>> read)
    {
        RequireStore(group);

        // A source may block its caller's thread.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        try
        {
            return await read().ConfigureAwait(false);
        }
        catch (Exception e) when (e is ArgumentException or NotSupportedException)
        {
            throw Denials.ToStatus(RejectReason.InvalidArgument, e.Message);
        }
        catch (ReplicationException e)
        {
            throw e is AccessDeniedException or KeyValueStoreException
                ? StoreErrors.Explain(e, store, WriteOutcome.Unspecified)!
                : Denials.ToStatus(RejectReason.SourceUnavailable, e.Message);
        }
    }
}
