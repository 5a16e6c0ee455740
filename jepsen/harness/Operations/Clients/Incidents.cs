using System.Collections.Concurrent;
using Replication;

namespace Harness.Operations.Clients;

/// <summary>Collects what went wrong for the clients, until the step's end compares it with what may. Thread-safe.
/// </summary>
internal sealed class Incidents
{
    private readonly ConcurrentQueue<(Impact? Impact, string Check, string Text)> _noticed = [];
    private Impact _allowed;

    public void Allow(Impact impact) => _allowed = impact > _allowed ? impact : _allowed;

    public void Add(Impact impact, string text) => Enqueue(impact, "availability", text);

    /// <summary>Adds something that no step excuses.</summary>
    public void AddViolation(string check, string text) => Enqueue(null, check, text);

    /// <summary>Repeats a client's work until it is stopped, and notes each failure.</summary>
    public async Task RepeatAsync(string client, Func<Task> work, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await work();
            }
            catch (Exception error) when (!stop.IsCancellationRequested)
            {
                Enqueue(ImpactOf(error), "availability", $"{client}: {error.GetType().Name}: {error.Message}");
                await Task.Delay(200, CancellationToken.None);
            }
            catch (Exception error) when (error is OperationCanceledException or ReplicationException)
            {
                return;
            }
        }
    }

    /// <summary>Describes the latest incident, for a client that makes no progress.</summary>
    public string Latest(string client) =>
        _noticed.LastOrDefault(each => each.Text.Contains(client, StringComparison.Ordinal)).Text ?? "";

    /// <summary>Ends a step.</summary>
    /// <exception cref="ViolationException">Clients noticed more of it than they may.</exception>
    public void Settle()
    {
        while (_noticed.TryDequeue(out var incident))
        {
            if (incident.Impact is null || incident.Impact > _allowed)
            {
                throw new ViolationException(incident.Check, incident.Text);
            }
        }

        _allowed = Impact.None;
    }

    private static Impact? ImpactOf(Exception error) => error switch
    {
        KeyValueStoreException { Error: StoreError.SessionLost or StoreError.Compacted } => Impact.Loss,
        ReplicationException => Impact.Outage,
        _ => null,
    };

    private void Enqueue(Impact? impact, string check, string text) =>
        _noticed.Enqueue((impact, check, $"At {DateTime.UtcNow:HH:mm:ss.fff}, {text}"));
}
