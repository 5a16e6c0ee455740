using Microsoft.Extensions.Logging;
using Replication.Access;
using Replication.Federation;
using Replication.Kv;

namespace Replication.Cli.Gateway;

/// <summary>Logs what is doubtful in a gateway's file, policy and sources. Nothing here prevents the start.</summary>
internal sealed partial class StartupChecks : IAsyncDisposable
{
    private static readonly TimeSpan MaxStartDelay = TimeSpan.FromSeconds(2);

    private readonly CancellationTokenSource _stop = new();
    private readonly ILogger _logger;
    private readonly Task _sources;

    public StartupChecks(GatewayFile file, ILogger logger)
    {
        _logger = logger;
        foreach (string warning in WarningsOf(file))
        {
            LogDoubtful(logger, warning);
        }

        _sources = Task.WhenAll(file.Federation.Sources.Values.Select(CheckAsync));
    }

    /// <summary>Gets the findings that need no source.</summary>
    public static IEnumerable<string> WarningsOf(GatewayFile file) => file.Federation.Access is { } access
        ? file.Warnings.Concat(FindUnmounted(file.Federation, access.Policy))
        : file.Warnings;

    /// <summary>Waits briefly. The checks of slower sources continue in the background.</summary>
    public async Task WaitAsync() =>
        await _sources.WaitAsync(MaxStartDelay).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _sources.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    // A rule that was copied from a cluster's policy names the cluster's keys, which a mount may rename.
    private static IEnumerable<string> FindUnmounted(FederationOptions federation, AccessPolicy policy) =>
        from scope in policy.Document.Rules.Where(rule => rule.Restricted != 0).Select(rule => rule.Scope)
            .Concat(policy.Document.Residency.Select(rule => rule.Scope))
        where scope.Includes(federation.Store)
        from prefix in scope.Prefixes
        let single = scope with { Prefixes = [prefix] }
        where !federation.Mounts.Any(mount => single.Overlaps(KeyRange.Prefix(mount.Prefix)))
        select $"{policy.Source}:{scope.Line}: The rule restricts {DisplayText.Of(prefix)}, which no mount covers. "
            + "A gateway's rules must include the mount's prefix.";

    [LoggerMessage(8701, LogLevel.Warning, "{Warning}")]
    private static partial void LogDoubtful(ILogger logger, string warning);

    [LoggerMessage(8702, LogLevel.Warning, "Source {Source}: {Problem}")]
    private static partial void LogProblem(ILogger logger, string source, string problem);

    [LoggerMessage(8703, LogLevel.Warning, "Source {Source} could not be checked: {Reason} {Cause}")]
    private static partial void LogUnchecked(ILogger logger, string source, string reason, string cause);

    private async Task CheckAsync(SourceOptions source)
    {
        try
        {
            foreach (string problem in await source.Source.CheckAsync(_stop.Token))
            {
                LogProblem(_logger, source.Name, problem);
            }
        }
        catch (Exception e) when (!_stop.IsCancellationRequested)
        {
            LogUnchecked(_logger, source.Name, e.Message, e.InnerException?.Message ?? "");
        }
    }
}
