using System.Collections.Concurrent;
using System.Diagnostics;
using Grpc.Core;

namespace Replication.SystemTests.Overload;

/// <summary>One seeded mix of requests: a few shapes make up half of it.</summary>
internal sealed class Flood
{
    private const int MaxCalls = 5000;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    private readonly Random _random;
    private readonly RequestSender[] _senders;
    private readonly RequestShape[] _shapes;
    private readonly RequestShape[] _legal;
    private readonly string[] _stores;
    private readonly double _hotShare;

    public Flood(int seed, RequestSender[] senders, RequestShape[] shapes, string[] stores)
    {
        (_random, _senders, _shapes, _stores) = (new(seed), senders, shapes, stores);
        _legal = Array.FindAll(shapes, shape => shape.IsLegal);
        (Favorites, _hotShare) = (_random.GetItems(_legal, 3), _random.Next(2) == 0 ? 0.05 : 0.5);
    }

    public RequestShape[] Favorites { get; }

    public ConcurrentBag<(RequestShape Shape, Status Status)> Results { get; } = [];

    /// <summary>Measures how many requests per second the nodes serve to callers that wait for each.</summary>
    public async Task<double> MeasureAsync(TimeSpan duration)
    {
        (Stopwatch time, int served) = (Stopwatch.StartNew(), 0);
        await Task.WhenAll(Enumerable.Range(0, 16).Select(async _ =>
        {
            while (time.Elapsed < duration)
            {
                await SendAsync(maySlow: false);
                Interlocked.Increment(ref served);
            }
        }));
        Results.Clear();
        return served / duration.TotalSeconds;
    }

    /// <summary>Starts calls at a fixed rate, whether or not earlier ones have ended.</summary>
    public async Task RunAsync(double perSecond, TimeSpan duration)
    {
        List<Task> calls = [];
        for (var time = Stopwatch.StartNew(); time.Elapsed < duration; await Task.Delay(10))
        {
            double due = Math.Min(perSecond * time.Elapsed.TotalSeconds, Results.Count + MaxCalls);
            while (calls.Count < due)
            {
                calls.Add(SendAsync(maySlow: true));
            }
        }

        await Task.WhenAll(calls);
    }

    private async Task SendAsync(bool maySlow)
    {
        (RequestSender sender, RequestShape shape, string store, Pace pace) = Draw(maySlow);
        Results.Add((shape, await sender.SendAsync(shape, store, pace, Timeout)));
    }

    private (RequestSender, RequestShape, string, Pace) Draw(bool maySlow)
    {
        lock (_random)
        {
            RequestShape shape = Pick(_random.Next(10) switch { < 5 => Favorites, < 9 => _legal, _ => _shapes });
            string store = _random.NextDouble() < _hotShare ? LargestRequests.Store : Pick(_stores);
            bool isSlow = maySlow && (shape.IsEndless || _random.Next(4) == 0);
            return (Pick(_senders), shape, store, isSlow ? Pick(Enum.GetValues<Pace>()) : Pace.Fast);
        }
    }

    private T Pick<T>(T[] items) => items[_random.Next(items.Length)];
}
