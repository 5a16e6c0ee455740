using System.Collections.Concurrent;
using Replication;

namespace Harness.Operations.Clients;

/// <summary>The outcomes of one group's writes, each of which has a name of its own. One thread adds to it, while
/// another checks.</summary>
internal sealed class Ledger(string group)
{
    private readonly ConcurrentDictionary<string, Write> _writes = [];
    private long _lastBeganTicks;

    public int Acknowledged => _writes.Values.Count(write => write.Outcome == WriteOutcome.Committed);

    /// <summary>Gets the number of acknowledged writes that were lost, as reported.</summary>
    public int Lost { get; private set; }

    public void Add(string name, DateTimeOffset began, WriteOutcome outcome)
    {
        _writes[name] = new(began, DateTimeOffset.UtcNow, outcome);
        if (outcome == WriteOutcome.Committed)
        {
            Volatile.Write(ref _lastBeganTicks, began.UtcTicks);
        }
    }

    /// <summary>Tells whether a write that began after this time was acknowledged.</summary>
    public bool HasProgressSince(DateTimeOffset time) => Volatile.Read(ref _lastBeganTicks) > time.UtcTicks;

    /// <summary>Compares the outcomes with what the group holds.</summary>
    /// <param name="present">The names of the writes that it holds.</param>
    /// <param name="asOf">A time before the group was read.</param>
    /// <param name="losses">What it may lack. Such a write is not missed again.</param>
    /// <returns>What is wrong, or null.</returns>
    public string? Check(IReadOnlySet<string> present, DateTimeOffset asOf, Losses losses)
    {
        List<string> missing = [];

        // The dictionary's own ToArray is atomic. The copy that OrderBy makes fails if a write is added meanwhile.
        foreach ((string name, Write write) in _writes.ToArray().OrderBy(each => each.Value.Began))
        {
            if (write.Outcome == WriteOutcome.Rejected && present.Contains(name))
            {
                return $"'{group}' has the write {name}, which was rejected.";
            }

            if (write.Outcome != WriteOutcome.Committed || write.Ended >= asOf || present.Contains(name))
            {
                continue;
            }

            if (losses.Covers(group, name, write.Began, write.Ended))
            {
                _writes[name] = write with { Outcome = WriteOutcome.Indeterminate };
                Lost++;
            }
            else
            {
                missing.Add($"{name}, acknowledged at {write.Ended:HH:mm:ss.fff}");
            }
        }

        return missing.Count == 0
            ? null
            : $"'{group}' lacks {missing.Count} acknowledged writes that no report covers. The first is {missing[0]}.";
    }

    private sealed record Write(DateTimeOffset Began, DateTimeOffset Ended, WriteOutcome Outcome);
}
