using Replication.Raft.Primitives;

namespace Replication.Groups.Shell;

/// <summary>Keeps a thread awake for its next work, as long as that has been little and has come soon: a processor that
/// went to sleep takes longer to wake than such work takes. For one thread.</summary>
internal sealed class BusyPoll
{
    /// <summary>How often it looks for work at most: a clock that is not the system's may stand still.</summary>
    public const int LooksMax = 10_000;

    // Less than an offer may take: a poll that takes longer has lost its processor to a stranger.
    private static readonly TimeSpan Limit = ProcessorOffer.LongWait * 0.8;

    private readonly MonotonicClock _clock;
    private readonly Func<bool> _hasWork;
    private readonly Action _yield;
    private readonly ProcessorOffer _offer;
    private Instant _endsAt;
    private bool _cameSoon;
    private volatile bool _isLooking;

    /// <summary>Creates a poll.</summary>
    /// <param name="clock">Tells how soon work comes.</param>
    /// <param name="hasWork">Tells whether it has come.</param>
    /// <param name="yield">Gives the processor to whoever waits for it.</param>
    public BusyPoll(MonotonicClock clock, Func<bool> hasWork, Action yield)
    {
        _clock = clock;
        _hasWork = hasWork;
        _yield = yield;
        _offer = new ProcessorOffer(clock, Look);
    }

    /// <summary>Gets whether the thread looks for work just now; for any thread.</summary>
    public bool IsLooking => _isLooking;

    /// <summary>Work has come.</summary>
    public void Begin() => _cameSoon = _clock.Now < _endsAt;

    /// <summary>The work is done; waits for the next, if that is likely to pay.</summary>
    /// <param name="bytes">How much it was.</param>
    public void End(long bytes)
    {
        _endsAt = _clock.Now + Limit;
        if (_cameSoon && bytes <= GroupSettings.SmallBatchBytesMax)
        {
            _offer.Make();
        }
    }

    private void Look()
    {
        _isLooking = true;
        for (int looks = 0; looks < LooksMax && !_hasWork() && _clock.Now < _endsAt; looks++)
        {
            _yield();
        }

        _isLooking = false;
    }
}
