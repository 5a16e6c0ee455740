using System.Collections.Concurrent;
using System.Diagnostics.Metrics;

namespace Replication.Grpc.Tests.Telemetry;

/// <summary>Collects the measurements of one cluster, or of the meters that belong to none.</summary>
internal sealed class Measurements : IDisposable
{
    private readonly MeterListener _listener = new();
    private readonly ConcurrentQueue<(string Name, int Node, string Tags, double Value)> _seen = new();

    public Measurements(Guid? cluster)
    {
        _listener.InstrumentPublished = (instrument, listener) =>
        {
            if (instrument.Meter.Name == MetricNames.Meter
                && Equals(TagOf(instrument, MetricNames.ClusterId), cluster?.ToString()))
            {
                listener.EnableMeasurementEvents(instrument, TagOf(instrument, MetricNames.NodeId) ?? 0);
            }
        };
        _listener.SetMeasurementEventCallback<double>(Add);
        _listener.SetMeasurementEventCallback<long>((instrument, value, tags, node) =>
            Add(instrument, value, tags, node));
        _listener.Start();
    }

    /// <summary>Gets what a counter or histogram has recorded, by the tag values joined with spaces.</summary>
    public ILookup<string, double> Recorded(string name, int? node = null) => _seen
        .Where(seen => seen.Name == name && (node is null || seen.Node == node))
        .ToLookup(seen => seen.Tags, seen => seen.Value);

    /// <summary>Gets a sorted line for each series of a histogram: its tag values and its count.</summary>
    public string[] Counts(string name, int? node = null) =>
        [.. Recorded(name, node).Select(series => $"{series.Key}: {series.Count()}").Order(StringComparer.Ordinal)];

    /// <summary>Reads a gauge now.</summary>
    public Dictionary<string, double> Gauge(string name, int node)
    {
        int before = _seen.Count;
        _listener.RecordObservableInstruments();
        return _seen.Skip(before).Where(seen => seen.Name == name && seen.Node == node)
            .ToDictionary(seen => seen.Tags, seen => seen.Value);
    }

    public Task UntilAsync(string name, int node, string tags, Func<double, bool> condition) =>
        Wait.UntilAsync(
            () => Gauge(name, node).TryGetValue(tags, out double value) && condition(value));

    public void Dispose() => _listener.Dispose();

    private static object? TagOf(Instrument instrument, string key) =>
        instrument.Meter.Tags?.FirstOrDefault(tag => tag.Key == key).Value;

    private void Add(
        Instrument instrument, double value, ReadOnlySpan<KeyValuePair<string, object?>> tags, object? node) =>
        _seen.Enqueue((instrument.Name, (int)node!, string.Join(' ', tags.ToArray().Select(tag => tag.Value)), value));
}
