using Microsoft.Extensions.Logging;
using Replication.Access.Auditing;

namespace Replication.Access;

/// <summary>Writes audit events to a logger and, optionally, to a replicated log. Thread-safe.</summary>
public sealed class AuditTrail : IAsyncDisposable
{
    private readonly FloodLimiter _limiter = new();
    private readonly ILogger _logger;
    private readonly string _node;
    private readonly TimeProvider _time;
    private readonly AuditLogWriter _writer;
    private readonly ITimer _timer;
    private string? _logName;
    private int _isDisposed;

    /// <summary>Creates a trail.</summary>
    /// <param name="logger">Receives every event on the thread that records it.</param>
    /// <param name="node">Names this process in the events.</param>
    /// <param name="time">The clock; null for the system's.</param>
    public AuditTrail(ILogger logger, string node = "", TimeProvider? time = null)
    {
        ArgumentNullException.ThrowIfNull(logger);
        (_logger, _node, _time) = (logger, node, time ?? TimeProvider.System);
        _writer = new(logger, _time, dropped => Emit(new(AuditKind.Dropped) { Count = dropped }));
        _timer = _time.CreateTimer(_ => Summarize(), null, FloodLimiter.Window, FloodLimiter.Window);
    }

    internal string? LogName => Volatile.Read(ref _logName);

    /// <summary>Records an event, or counts it for a summary. Never waits for the replicated log.</summary>
    public void Record(AuditEvent entry)
    {
        ArgumentNullException.ThrowIfNull(entry);
        if (_limiter.Admit(entry))
        {
            Emit(entry);
        }
    }

    /// <summary>Also appends the events to a replicated log, beginning with those that are already queued.
    /// </summary>
    /// <param name="name">The log. Its oldest records are trimmed, so it must serve no other purpose.</param>
    /// <param name="open">Gets the log for each attempt. It may throw while the log is unavailable.</param>
    /// <param name="maxRecords">How many records to keep, at least 1. The log grows a tenth beyond that.</param>
    /// <exception cref="InvalidOperationException">A log is already attached.</exception>
    public void AttachLog(string name, Func<IReplicatedLog> open, int maxRecords = 100_000)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(open);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(maxRecords);
        if (Interlocked.CompareExchange(ref _logName, name, null) is { } attached)
        {
            throw new InvalidOperationException($"The audit log '{attached}' is already attached.");
        }

        _writer.Start(name, open, maxRecords);
    }

    /// <summary>Writes the pending summaries, and waits up to a second for the replicated log.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) == 0)
        {
            await _timer.DisposeAsync().ConfigureAwait(false);
            Summarize();
            await _writer.DisposeAsync().ConfigureAwait(false);
        }
    }

    internal void LogPolicyWarning(string warning) => AuditMessages.PolicyDoubtful(_logger, warning);

    private static string? Clean(string? text, int maxLength = 200) =>
        string.IsNullOrEmpty(text) ? null : DisplayText.Of(text, maxLength);

    private void Summarize() => _limiter.EndWindow().ForEach(Emit);

    private void Emit(AuditEvent entry)
    {
        entry = entry with
        {
            Id = Guid.NewGuid(),
            Time = _time.GetUtcNow(),
            Node = Clean(_node),
            Principal = Clean(entry.Principal),
            Region = Clean(entry.Region),
            Operation = Clean(entry.Operation),
            Store = Clean(entry.Store),
            Target = Clean(entry.Target),
            Detail = Clean(entry.Detail, 600),
        };
        AuditMessages.Write(_logger, entry);
        _writer.Enqueue(entry);
    }
}
