namespace Replication.Groups.Shell;

/// <summary>Who runs the step that handles what a thread has added to an inbox.</summary>
internal enum StepBy
{
    /// <summary>The thread that added it, if the inbox's owner sleeps.</summary>
    Caller,

    /// <summary>A pool thread, if the owner sleeps, behind the work that waits for the pool now: that may add
    /// more.</summary>
    Pool,

    /// <summary>The inbox's owner.</summary>
    Owner,
}

/// <summary>What one thread hands to executors, held back so that each handles all of it in one step.</summary>
internal static class CallHold
{
    [ThreadStatic]
    private static int _depth;

    [ThreadStatic]
    private static List<(LoopInbox Inbox, StepBy By)>? _held;

    /// <summary>Holds what this thread adds until the matching <see cref="End"/>.</summary>
    public static void Begin() => _depth++;

    /// <summary>Has an executor handle what was added to its inbox: now, or when the hold ends.</summary>
    /// <param name="inbox">The inbox.</param>
    /// <param name="by">Who runs the step.</param>
    public static void Start(LoopInbox inbox, StepBy by)
    {
        if (_depth == 0)
        {
            StartNow(inbox, by);
            return;
        }

        List<(LoopInbox, StepBy)> held = _held ??= [];
        if (held.Count == 0 || (held[^1] != (inbox, by) && !held.Contains((inbox, by))))
        {
            held.Add((inbox, by));
        }
    }

    /// <summary>Starts what was held.</summary>
    public static void End()
    {
        if (--_depth > 0 || _held is not { Count: > 0 } held)
        {
            return;
        }

        // What a caller does after a call that ends within this one may hold calls itself.
        if (held is [var (only, stepBy)])
        {
            held.Clear();
            StartNow(only, stepBy);
            return;
        }

        _held = null;
        foreach ((LoopInbox inbox, StepBy by) in held)
        {
            StartNow(inbox, by);
        }

        held.Clear();
        _held ??= held;
    }

    private static void StartNow(LoopInbox inbox, StepBy by)
    {
        switch (by)
        {
            case StepBy.Caller:
                inbox.Run();
                break;
            case StepBy.Pool:
                inbox.RunSoon();
                break;
            default:
                inbox.Notify();
                break;
        }
    }
}
