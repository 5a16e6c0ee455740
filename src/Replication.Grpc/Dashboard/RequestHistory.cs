using Google.Protobuf.Collections;
using Replication.Grpc.Api.V1;
using static Replication.Grpc.Surveys.RequestCounter;

namespace Replication.Grpc.Dashboard;

/// <summary>Turns the nodes' counts into rates and percentiles for the last five minutes. It keeps groups apart, so
/// that each viewer's charts include only the groups that it sees. One thread adds; any thread reads.</summary>
internal sealed class RequestHistory
{
    public const int WindowMs = 300_000;
    public const int MinIntervalMs = 2_000;

    // After a longer gap, a rate would be an average over a time that the sample does not stand for.
    private const int MaxIntervalMs = 15_000;

    // 8 bytes each. With very many busy groups, the window becomes shorter.
    private const int MaxRates = 1_000_000;
    private const int FailureSlot = 2 * Buckets;

    private Dictionary<int, Activity> _previous = [];
    private long? _previousTime;
    private volatile Sample[] _samples = [];

    /// <summary>Adds the counts of the nodes that responded, by node id.</summary>
    public void Add(long time, IReadOnlyDictionary<int, Activity> nodes)
    {
        if (time - _previousTime is >= 0 and < MinIntervalMs)
        {
            return;
        }

        Dictionary<string, float[]>? rates = null;
        foreach ((int node, Activity now) in nodes)
        {
            if (_previous.GetValueOrDefault(node) is { } before && before.RunId == now.RunId
                && now.ElapsedMs - before.ElapsedMs is > 0 and <= MaxIntervalMs)
            {
                AddDifference(rates ??= new(StringComparer.Ordinal), before, now);
            }
        }

        (_previous, _previousTime) = (nodes.ToDictionary(), time);
        List<Sample> samples = [.. _samples.Where(sample => time - sample.Time is > 0 and <= WindowMs)];
        if (rates is not null)
        {
            samples.Add(new(time, [.. rates.Select(Compact).Where(group => group.Rates.Length > 0)]));
        }

        for (long size = samples.Sum(sample => (long)sample.Size); size > MaxRates; samples.RemoveAt(0))
        {
            size -= samples[0].Size;
        }

        _samples = [.. samples];
    }

    public RequestSample[] Read(Func<string, bool> isVisible) =>
        Array.ConvertAll(_samples, sample => Summarize(sample, isVisible));

    public RequestSample? Latest(string name) =>
        _samples is [.., var last] ? Summarize(last, other => other == name) : null;

    private static void AddDifference(Dictionary<string, float[]> rates, Activity before, Activity now)
    {
        float seconds = (now.ElapsedMs - before.ElapsedMs) / 1000f;
        ILookup<string, RequestCounts> earlier = before.Groups.ToLookup(group => group.Name, StringComparer.Ordinal);
        foreach (RequestCounts counts in now.Groups)
        {
            RequestCounts old = earlier[counts.Name].FirstOrDefault() ?? new();
            float[] slots = rates.GetValueOrDefault(counts.Name) ?? (rates[counts.Name] = new float[FailureSlot + 1]);
            AddBuckets(slots.AsSpan(0, Buckets), old.Reads, counts.Reads, seconds);
            AddBuckets(slots.AsSpan(Buckets, Buckets), old.Writes, counts.Writes, seconds);
            slots[FailureSlot] += (counts.Failures - old.Failures) / seconds;
        }
    }

    private static void AddBuckets(
        Span<float> slots, MapField<uint, long> before, MapField<uint, long> now, float seconds)
    {
        foreach ((uint bucket, long count) in now)
        {
            slots[(int)Math.Min(bucket, Buckets - 1)] += (count - before.GetValueOrDefault(bucket)) / seconds;
        }
    }

    private static GroupRates Compact(KeyValuePair<string, float[]> group) =>
        new(group.Key, [.. group.Value.Index().Where(slot => slot.Item > 0)]);

    private static RequestSample Summarize(Sample sample, Func<string, bool> isVisible)
    {
        double[] slots = new double[FailureSlot + 1];
        foreach (GroupRates group in sample.Groups.Where(group => isVisible(group.Name)))
        {
            foreach ((int slot, float rate) in group.Rates)
            {
                slots[slot] += rate;
            }
        }

        (double[] reads, double[] writes) = (slots[..Buckets], slots[Buckets..FailureSlot]);
        return new(
            sample.Time, Math.Round(reads.Sum(), 2), Math.Round(writes.Sum(), 2), Math.Round(slots[FailureSlot], 2),
            Percentile(reads, 0.5), Percentile(reads, 0.99), Percentile(writes, 0.5), Percentile(writes, 0.99));
    }

    private static double? Percentile(double[] buckets, double fraction)
    {
        double remaining = buckets.Sum() * fraction;
        for (int i = 0; i < buckets.Length; remaining -= buckets[i++])
        {
            if (buckets[i] > 0 && remaining <= buckets[i])
            {
                return Math.Round(SecondsAt(i + (remaining / buckets[i])), 7);
            }
        }

        return null;
    }

    private sealed record GroupRates(string Name, (int Slot, float Rate)[] Rates);

    private sealed record Sample(long Time, GroupRates[] Groups)
    {
        // A group's objects and name weigh about as much as 16 rates.
        public int Size { get; } = Groups.Sum(group => group.Rates.Length + 16);
    }
}
