using Replication.Testing.Checkers.Stores;

namespace Replication.Testing.Checkers;

/// <summary>Checks histories of one key-value store with revisions, within one epoch. Thread-safe.</summary>
/// <remarks>Record operations with <see cref="StoreValues"/>; docs/contribute/store-checkers.md lists them.
/// All checks except
/// <see cref="Locks"/> need the store's change feed, and first verify it against the clients' transactions. The verdict
/// is unknown if the history is malformed or exercises too little.</remarks>
public static class StoreCheck
{
    /// <summary>Checks that each read was served at a requested level and met its guarantee.</summary>
    public static Verdict Reads(History history) => Run(history, () =>
        SessionGuarantees.Violations(history).FirstOrDefault()
        ?? WithLog(history, log => new ReadRules(history, log).Check()));

    /// <summary>Checks that watches deliver whole transactions in order, without gaps or duplicates, with correct
    /// previous values and progress.</summary>
    public static Verdict Watches(History history) => WithLog(history, log => new WatchRules(history, log).Check());

    /// <summary>Checks that leases expire, never early, stay ended, and delete their keys in one revision.</summary>
    public static Verdict Leases(History history) => CheckLeases(history, trustsWallClocks: true);

    /// <summary>Checks that fencing tokens rise, that a lock is exclusive until its release or TTL, and that former
    /// holders cannot make fenced writes.</summary>
    public static Verdict Locks(History history) => Run(history, () => LockRules.Check(history));

    /// <summary>Runs <see cref="LinearizabilityChecker"/> on the writes and the reads served at one level. A weak level
    /// that passes this control was never observed to be stale.</summary>
    public static Verdict AsLinearizable(History history, ReadLevel level) => Run(history, () =>
        RegisterProjection.Of(history, new ChangeLog(history), level) is var registers && registers.Ok("read").Any()
            ? LinearizabilityChecker.Check(registers, LinearizabilityModels.Register)
            : Verdict.Unknown($"No read was served at the level {level}."));

    internal static Verdict CheckLeases(History history, bool trustsWallClocks) =>
        WithLog(history, log => new LeaseRules(history, log, trustsWallClocks).Check());

    internal static void AddTo(HistoryChecks checks)
    {
        Add("store-reads", Reads);
        Add("store-watches", Watches);
        Add("store-leases", Leases);
        Add("store-locks", Locks);

        void Add(string model, Func<History, Verdict> check) => checks.Add(model, (history, options) =>
            options is { Consistency: null, Initial: null } ? check(history) : throw new ArgumentException(
                $"The model {model} takes neither a consistency nor an initial value.", nameof(options)));
    }

    private static Verdict WithLog(History history, Func<ChangeLog, Verdict> check) => Run(history, () =>
    {
        ChangeLog log = new(history);
        return new WatchRules(history, log).FeedViolations().Concat(new CommitRules(history, log).Violations())
            .FirstOrDefault() ?? check(log);
    });

    private static Verdict Run(History history, Func<Verdict> check)
    {
        ArgumentNullException.ThrowIfNull(history);
        try
        {
            return check();
        }
        catch (FormatException e)
        {
            return Verdict.Unknown(e.Message);
        }
    }
}
