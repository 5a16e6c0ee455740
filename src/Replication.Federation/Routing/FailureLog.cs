using System.Text;
using Microsoft.Extensions.Logging;

namespace Replication.Federation.Routing;

/// <summary>Logs each distinct cause of one source's failures, at most once a minute. Thread-safe.</summary>
internal sealed partial class FailureLog(string source, TimeProvider time, ILogger logger)
{
    private const int MaxCauses = 16;
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly List<(string Cause, long LoggedAt)> _recent = [];
    private bool _owesRecovery;

    /// <param name="operation">What failed, such as a level's scans.</param>
    /// <param name="error">The cause.</param>
    public void Failed(string operation, Exception error)
    {
        string cause = CauseOf(error);
        lock (_lock)
        {
            _recent.RemoveAll(entry => time.GetElapsedTime(entry.LoggedAt) >= Interval);
            if (_recent.Count == MaxCauses || _recent.Exists(entry => entry.Cause == cause))
            {
                return;
            }

            _recent.Add((cause, time.GetTimestamp()));
            _owesRecovery = true;
        }

        LogFailed(logger, $"{source} ({operation})", error);
    }

    public void Recovered(string operation)
    {
        if (Interlocked.Exchange(ref _owesRecovery, false))
        {
            LogRecovered(logger, $"{source} ({operation})");
        }
    }

    // Durations, ports and process ids differ between failures of one cause.
    private static string CauseOf(Exception error)
    {
        StringBuilder cause = new();
        for (Exception? each = error; each is not null; each = each.InnerException)
        {
            cause.Append(each.GetType().Name).Append([.. each.Message.Where(char.IsLetter)]);
        }

        return cause.ToString();
    }

    [LoggerMessage(7001, LogLevel.Warning, "Source {Source} failed.")]
    private static partial void LogFailed(ILogger logger, string source, Exception error);

    [LoggerMessage(7002, LogLevel.Information, "Source {Source} recovered.")]
    private static partial void LogRecovered(ILogger logger, string source);
}
