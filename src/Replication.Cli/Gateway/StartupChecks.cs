using System.Collections.Concurrent;
using System.Data.Common;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Logging;
using Replication.Access;
using Replication.Federation;
using Replication.Federation.Registration;

namespace Replication.Cli.Gateway;

/// <summary>Logs what is doubtful in a gateway's file, policy and sources. Nothing here prevents the start.</summary>
internal sealed partial class StartupChecks : IAsyncDisposable
{
    private const int SqliteInvalidStatement = 1;

    private readonly ConcurrentQueue<string> _faults = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly ILogger _logger;

    public StartupChecks(GatewayFile file, ILogger logger)
    {
        _logger = logger;
        foreach (string warning in WarningsOf(file))
        {
            LogDoubtful(logger, warning);
        }

        Completion = Task.WhenAll(file.Federation.Sources.Values.Select(CheckAsync));
    }

    /// <summary>Gets a task that ends with the last check.</summary>
    public Task Completion { get; }

    /// <summary>Gets the definite faults of the configuration that have been found so far.</summary>
    public IEnumerable<string> Faults => _faults;

    /// <summary>Gets the findings that need no source.</summary>
    public static IEnumerable<string> WarningsOf(GatewayFile file) => file.Federation.Access is { } access
        ? file.Warnings.Concat(FindUnmounted(file.Federation, access.Policy))
        : file.Warnings;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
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

    // The database responded, and has no such table, column, schema or database.
    private static bool IsMappingFault(Exception? error) => error is not null
        && (error is DbException { SqlState: "42P01" or "42703" or "3F000" or "3D000" }
            or SqliteException { SqliteErrorCode: SqliteInvalidStatement }
            || IsMappingFault(error.InnerException));

    private async Task CheckAsync(SourceOptions source)
    {
        Exception? error = await SourceFindings.LogAsync(source.Name, source.Source, _logger, _stop.Token);
        if (IsMappingFault(error))
        {
            _faults.Enqueue($"Source {source.Name} names something that its database lacks. {error!.Message}");
        }
    }
}
