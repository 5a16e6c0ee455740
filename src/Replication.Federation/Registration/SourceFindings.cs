using Microsoft.Extensions.Logging;

namespace Replication.Federation.Registration;

/// <summary>Logs what <see cref="IFederatedSource.CheckAsync"/> finds, for services and gateways.</summary>
internal static partial class SourceFindings
{
    /// <summary>Returns the error that prevented the check, or null.</summary>
    public static async Task<Exception?> LogAsync(
        string name, IFederatedSource source, ILogger logger, CancellationToken token)
    {
        try
        {
            foreach (string problem in await source.CheckAsync(token).ConfigureAwait(false))
            {
                LogProblem(logger, name, problem);
            }

            return null;
        }
        catch (Exception e) when (!token.IsCancellationRequested)
        {
            string cause = e.InnerException?.Message ?? "";
            LogUnchecked(logger, name, e.Message, e.Message.Contains(cause, StringComparison.Ordinal) ? "" : cause);
            return e;
        }
    }

    [LoggerMessage(8702, LogLevel.Warning, "Source {Source}: {Problem}")]
    private static partial void LogProblem(ILogger logger, string source, string problem);

    [LoggerMessage(8703, LogLevel.Warning, "Source {Source} could not be checked: {Reason} {Cause}")]
    private static partial void LogUnchecked(ILogger logger, string source, string reason, string cause);
}
