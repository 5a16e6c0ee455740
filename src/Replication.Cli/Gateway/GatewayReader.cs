using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Federation;
using Replication.Grpc;

namespace Replication.Cli.Gateway;

/// <summary>Connects the gRPC server to a federation.</summary>
internal sealed class GatewayReader(FederatedReader reader) : IGatewayReader
{
    public async ValueTask<GatewayResult<KeyValueReadResult>> GetAsync(
        ReadOnlyMemory<byte> key, GatewayRead read, CancellationToken cancellationToken)
    {
        FederatedValue value = await TranslateAsync(reader.GetAsync(key, OptionsOf(read), cancellationToken));

        // A range has one status, and a client takes a stale range without the key for proof that the key was absent.
        IEnumerable<CoverageEntry> coverage = value.Result is { Found: false, Omission: not null }
            ? value.Coverage.Select(entry =>
                entry.Status == CoverageStatus.Stale ? entry with { Status = CoverageStatus.Filtered } : entry)
            : value.Coverage;
        return new(value.Result, [.. coverage.Select(ToGateway)]);
    }

    public async ValueTask<GatewayResult<KeyValuePage>> ReadRangeAsync(
        RangeQuery query, GatewayRead read, CancellationToken cancellationToken)
    {
        FederatedReadOptions options = OptionsOf(read) with { Deadline = read.Timeout };
        FederatedPage page = await TranslateAsync(reader.ScanPageAsync(query, options, null, cancellationToken));
        return new(PlainReader.Flatten(page, read.Consistency), [.. page.Coverage.Select(ToGateway)]);
    }

    public ValueTask<string> ExplainAsync(
        ReadOnlyMemory<byte> key, GatewayRead read, CancellationToken cancellationToken)
    {
        JsonArray plans = new([.. reader.PlansOf(key, OptionsOf(read)).Select(plan => new JsonObject
        {
            ["mount"] = plan.Mount,
            ["sourceKey"] = DataText.Escape(plan.SourceKey.Span),
            ["steps"] = new JsonArray([.. plan.Steps.Select(ToJson)]),
            ["excluded"] = new JsonArray([.. plan.Excluded.Select(ToJson)]),
        })]);
        return new(new JsonObject { ["key"] = DataText.Escape(key.Span), ["plans"] = plans }.ToJsonLine());
    }

    private static JsonObject ToJson(PlannedSource source) => new()
    {
        ["source"] = source.Source,
        ["region"] = source.Region,
        ["level"] = ResultJson.NameOf(source.Level),
        ["reason"] = source.Reason,
    };

    private static FederatedReadOptions OptionsOf(GatewayRead read) =>
        new(read.Consistency, (PartialResults)read.Partial, read.Principal);

    private static GatewayCoverage ToGateway(CoverageEntry entry) =>
        new(entry.Range, entry.Source ?? "", ToGateway(entry.Status))
        {
            Level = entry.Level,
            Revision = entry.Position.Revision,
            Staleness = entry.Staleness,
            Reason = entry.Reason ?? "",
        };

    private static GatewayCoverageStatus ToGateway(CoverageStatus status) => status switch
    {
        CoverageStatus.Ok => GatewayCoverageStatus.Ok,
        CoverageStatus.Stale => GatewayCoverageStatus.Stale,
        CoverageStatus.Filtered => GatewayCoverageStatus.Filtered,
        CoverageStatus.TimedOut => GatewayCoverageStatus.TimedOut,
        CoverageStatus.Denied => GatewayCoverageStatus.Denied,
        _ => GatewayCoverageStatus.Missing,
    };

    // A failure that a retry cannot fix must not reach clients as UNAVAILABLE.
    private static async ValueTask<T> TranslateAsync<T>(ValueTask<T> read)
    {
        try
        {
            return await read;
        }
        catch (FederatedReadException e) when (!e.IsSafeToRetry)
        {
            throw e.Failure.Status == CoverageStatus.Denied
                ? new AccessDeniedException(e.Message)
                : new NotSupportedException(e.Message, e);
        }
    }
}
