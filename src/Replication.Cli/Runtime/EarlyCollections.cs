namespace Replication.Cli.Runtime;

/// <summary>What a collection of the young generations did.</summary>
/// <param name="Index">Its number among all collections.</param>
/// <param name="Pause">How long the process stood still.</param>
/// <param name="SurvivedBytes">What was still needed.</param>
/// <param name="AgedBytes">The part of it that has become old.</param>
/// <param name="StillYoungBytes">What it has left for a later one to move.</param>
internal readonly record struct YoungCollection(
    long Index, TimeSpan Pause, long SurvivedBytes, long AgedBytes, long StillYoungBytes = 0)
{
    public static YoungCollection Last()
    {
        GCMemoryInfo info = GC.GetGCMemoryInfo(GCKind.Ephemeral);
        GCGenerationInfo old = info.GenerationInfo[GC.MaxGeneration];
        GCGenerationInfo middle = info.GenerationInfo[1];
        return new(info.Index, info.PauseDurations[0], info.PromotedBytes,
            old.SizeAfterBytes - old.FragmentationAfterBytes - (old.SizeBeforeBytes - old.FragmentationBeforeBytes),
            middle.SizeAfterBytes - middle.FragmentationAfterBytes);
    }
}

/// <summary>Has the young generations collected early while much of them survives, as in a store that grows: on a busy
/// machine a pause for all that their budget holds outlasts an election timeout (docs/operate/tuning.md).</summary>
/// <param name="last">Tells of the last collection.</param>
/// <param name="allocatedBytes">Tells what the process has allocated since its start.</param>
/// <param name="collect">Collects.</param>
internal sealed class EarlyCollections(Func<YoungCollection> last, Func<long> allocatedBytes, Action collect)
{
    /// <summary>So many looks follow a sign of growth: five seconds.</summary>
    public const int CloseLooks = 500;

    private const long SurvivedBytesMin = 4 << 20;

    // A quarter of the budget in NodeRuntime.props.
    private const long EarlyBytes = 4 << 20;

    // The workstation collector's limit, which the server collector lacks: it would move many times as much at once.
    private const long StillYoungBytesMax = 6 << 20;

    // Calls under way survive too, but they don't get old.
    private const int AgedShare = 8;

    private static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan CloseInterval = TimeSpan.FromMilliseconds(10);

    private long _seen;
    private long _collectedAt;
    private int _closeLooksLeft;

    /// <summary>Goes on with it until the process ends.</summary>
    public static void Start()
    {
        EarlyCollections collections =
            new(YoungCollection.Last, () => GC.GetTotalAllocatedBytes(), () => GC.Collect(1));
        new Thread(collections.Run) { IsBackground = true, Name = "early collections" }.Start();
    }

    /// <summary>Collects if it is time.</summary>
    /// <returns>When to look again.</returns>
    public TimeSpan Look()
    {
        if (_closeLooksLeft == 0 ? LookCalmly() : LookClosely())
        {
            _closeLooksLeft = CloseLooks;
        }

        return _closeLooksLeft > 0 ? CloseInterval : Interval;
    }

    private void Run()
    {
        while (true)
        {
            Thread.Sleep(Look());
        }
    }

    // Each of the two returns whether it saw a sign of growth.
    private bool LookCalmly()
    {
        YoungCollection collection = last();
        bool isNew = collection.Index != _seen;
        (_seen, _collectedAt) = (collection.Index, allocatedBytes());
        if (isNew && collection.StillYoungBytes > StillYoungBytesMax)
        {
            collect();
        }

        return isNew && collection.Pause >= PauseMin && collection.SurvivedBytes >= SurvivedBytesMin;
    }

    private bool LookClosely()
    {
        _closeLooksLeft--;
        long bytes = allocatedBytes() - _collectedAt;
        if (bytes < EarlyBytes)
        {
            return false;
        }

        _collectedAt += bytes;
        collect();
        YoungCollection collection = last();
        return collection.Pause >= PauseMin / 4 && collection.AgedBytes > bytes / AgedShare;
    }
}
