using System.Diagnostics.Metrics;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Dashboard;

/// <summary>Follows the sources of the federations in this process. It reads their metrics, because this package does
/// not reference the federation. One thread surveys; any thread observes.</summary>
internal sealed class SourceMonitor(TimeProvider time) : IDisposable
{
    private readonly RequestCounter _requests =
        new(instrument => instrument.Name == "replication.federation.source.duration", time);

    private readonly RequestHistory _history = new();

    /// <summary>Describes each source's state to the administrators of a store.</summary>
    public static IEnumerable<Fact> Observe(string store) => ReadStates().Select(source => new Fact(
        $"source {source.Key}", store, source.Value ? Condition.Ok : Condition.Critical,
        $"Source {source.Key} {(source.Value ? "recovered" : "is failing")}")
    {
        StartsQuietly = source.Value,
        NeedsAdmin = true,
    });

    public SourceView[] Survey(long now)
    {
        Activity activity = _requests.Read();
        _history.Add(now, new Dictionary<int, Activity> { [0] = activity });
        return [.. ReadStates().Select(source => ViewOf(source.Key, source.Value, _history.Latest(source.Key)))];
    }

    public void Dispose() => _requests.Dispose();

    // Sources are not probed, so nothing is known of one that gets no requests.
    private static SourceView ViewOf(string name, bool isUp, RequestSample? recent)
    {
        (Condition health, string status) = !isUp ? (Condition.Critical, "Failing")
            : recent?.Failures > 0 ? (Condition.Warning, "Errors")
            : recent?.Reads > 0 ? (Condition.Ok, "Healthy")
            : (Condition.Idle, "Idle");
        return new(name, health, status) { Rate = recent?.Reads, Failures = recent?.Failures, P99 = recent?.ReadP99 };
    }

    private static SortedDictionary<string, bool> ReadStates()
    {
        SortedDictionary<string, bool> states = new(StringComparer.Ordinal);
        using MeterListener gauges = new();
        gauges.InstrumentPublished = (instrument, listener) =>
        {
            if (instrument.Name == "replication.federation.source.up")
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        gauges.SetMeasurementEventCallback<long>((_, value, tags, _) =>
        {
            if (tags is [{ Value: string name }, ..])
            {
                states[name] = value > 0 && states.GetValueOrDefault(name, true);
            }
        });
        gauges.Start();
        gauges.RecordObservableInstruments();
        return states;
    }
}
