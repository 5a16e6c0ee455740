using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Cli.Settings;

namespace Replication.Cli.Commands;

/// <summary>The reads of <c>get</c> and <c>scan</c>. With <c>--partial</c>, they report a gateway's coverage.</summary>
internal sealed class PartialReads(ClientContext context, IKeyValueStore store, ReadConsistency consistency)
{
    private readonly GatewayPartialResults? _partial = context.Arguments.GetValue(Option);
    private readonly RemoteGateway _gateway = context.Client.Gateway(store.Name);
    private bool _hasWarned;

    public static Option<GatewayPartialResults?> Option { get; } = CommandLine.Option<GatewayPartialResults?>(
        "--partial", "MODE", "what a gateway may leave out: none, optional, any or stale; prints the coverage",
        text => text.Trim().ToLowerInvariant() switch
        {
            "none" or "fail" => GatewayPartialResults.Fail,
            "optional" => GatewayPartialResults.AllowOptional,
            "any" => GatewayPartialResults.AllowAny,
            "stale" => GatewayPartialResults.AllowStale,
            _ => throw new FormatException("none, optional, any or stale is expected"),
        });

    public async Task<KeyValueReadResult> GetAsync(byte[] key)
    {
        if (_partial is not { } partial)
        {
            KeyValueReadResult result = await store.GetAsync(key, consistency);
            return result is { Found: false, Omission: { } omission }
                ? throw new NodeException(
                    ExitCode.NotDone, $"Key '{DataText.Escape(key)}' may exist, but its source omits keys: {omission}.")
                : result;
        }

        GatewayResult<KeyValueReadResult> read = await _gateway.GetAsync(key, consistency, partial);
        return Report(read).Found
            || read.Coverage.All(part => part.Status is GatewayCoverageStatus.Ok or GatewayCoverageStatus.Stale)
            ? read.Result
            : throw new NodeException(
                ExitCode.NotDone,
                $"Key '{DataText.Escape(key)}' may exist, but its source could not be read or hides keys.");
    }

    public async Task<KeyValuePage> ReadRangeAsync(RangeQuery query) => _partial is { } partial
        ? Report(await _gateway.ReadRangeAsync(query, consistency, partial))
        : WarnOfOmission(await store.ReadRangeAsync(query, consistency));

    public IAsyncEnumerable<KeyValuePage> EnumeratePagesAsync(RangeQuery query) =>
        _partial is null ? store.EnumeratePagesAsync(query, consistency).Select(WarnOfOmission) : ReadPagesAsync(query);

    private static string NameOf(GatewayCoverageStatus status) => JsonNamingPolicy.CamelCase.ConvertName($"{status}");

    private static JsonObject ToJson(GatewayCoverage part) => new(
        [DataText.Property("from", part.Range.From.Span), DataText.Property("to", part.Range.To.Span)])
    {
        ["source"] = part.Source,
        ["status"] = NameOf(part.Status),
        ["level"] = part.Level is { } level ? ResultJson.NameOf(level) : null,
        ["revision"] = part.Revision,
        ["stalenessMs"] = part.Staleness?.TotalMilliseconds,
        ["reason"] = part.Reason,
    };

    private async IAsyncEnumerable<KeyValuePage> ReadPagesAsync(RangeQuery query)
    {
        for (RangeQuery? next = query; next is not null;)
        {
            KeyValuePage page = await ReadRangeAsync(next);
            yield return page;
            next = page.HasMore ? query.ContinueAfter(page.Items[^1].Key) : null;
        }
    }

    private KeyValuePage WarnOfOmission(KeyValuePage page)
    {
        if (page.Omission is { } omission && !_hasWarned)
        {
            _hasWarned = true;
            InputWarnings.Write($"The result may lack keys: {omission}. '--partial none' shows the ranges.");
        }

        return page;
    }

    private T Report<T>(GatewayResult<T> read)
    {
        if (context.IsJson)
        {
            ReportLine.Write(new JsonObject { ["coverage"] = new JsonArray([.. read.Coverage.Select(ToJson)]) });
            return read.Result;
        }

        foreach (GatewayCoverage part in read.Coverage)
        {
            string?[] facts =
            [
                NameOf(part.Status), part.Source, part.Level is { } at ? ResultJson.NameOf(at) : null,
                part.Staleness is { Ticks: > 0 } age ? $"at most {Math.Ceiling(age.TotalMilliseconds)} ms stale" : null,
                part.Reason,
            ];
            Console.Error.WriteLine(
                $"Coverage ['{DataText.Escape(part.Range.From.Span)}', '{DataText.Escape(part.Range.To.Span)}'): "
                + DataText.Printable(string.Join(", ", facts.Where(fact => !string.IsNullOrEmpty(fact)))));
        }

        return read.Result;
    }
}
