namespace Replication.Grpc.Dashboard;

/// <summary>Something that is true now. It becomes an event when it replaces another fact about its subject.</summary>
/// <param name="Subject">What it is about, unique within the group.</param>
/// <param name="Group">The group that a viewer must see; null for the server itself.</param>
/// <param name="Health">How bad it is.</param>
/// <param name="Text">The event. It does not name the group, so that equal events of many groups are merged.</param>
internal sealed record Fact(string Subject, string? Group, Condition Health, string Text)
{
    /// <summary>Gets a number, such as a term, whose change is an event even if the text stays.</summary>
    public long Version { get; init; }

    /// <summary>Gets the event for when the subject disappears; null for none.</summary>
    public string? Ending { get; init; }

    /// <summary>Gets whether the subject's appearance is no event. Later changes are.</summary>
    public bool StartsQuietly { get; init; }

    /// <summary>Gets whether only an administrator of the group may see it.</summary>
    public bool NeedsAdmin { get; init; }
}

/// <summary>Keeps the latest changes between successive sets of facts. Thread-safe.</summary>
internal sealed class EventLog
{
    public const int Capacity = 200;

    private const int MaxShown = 50;
    private const int MaxNamedGroups = 3;

    private readonly Lock _lock = new();
    private readonly Queue<Entry> _entries = new();
    private Dictionary<(string? Group, string Subject), Fact> _facts = [];

    /// <summary>Replaces all facts.</summary>
    public void Observe(long time, IEnumerable<Fact> facts)
    {
        var current = facts.DistinctBy(KeyOf).ToDictionary(KeyOf);
        lock (_lock)
        {
            // The subjects of a group that appears or disappears as a whole are not reported one by one.
            HashSet<string?> before = [.. _facts.Keys.Select(key => key.Group)];
            HashSet<string?> after = [null, .. current.Keys.Select(key => key.Group)];
            IEnumerable<Fact> changed = current.Values.Where(fact => _facts.TryGetValue(KeyOf(fact), out Fact? old)
                ? (old.Text, old.Version) != (fact.Text, fact.Version)
                : !fact.StartsQuietly && (fact.Ending is null || before.Contains(fact.Group)));
            IEnumerable<Fact> ended = _facts.Values
                .Where(old => old.Ending is not null && after.Contains(old.Group) && !current.ContainsKey(KeyOf(old)))
                .Select(old => old with { Health = Condition.Idle, Text = old.Ending! });
            IEnumerable<Fact> removed = before.Except(after)
                .Select(group => new Fact("", group, Condition.Idle, "Removed from this node"));
            foreach (var same in changed.Concat(ended).Concat(removed).GroupBy(f => (f.Health, f.Text, f.NeedsAdmin)))
            {
                _entries.Enqueue(new(time, same.First(), [.. same.Select(fact => fact.Group).OfType<string>()]));
            }

            while (_entries.Count > Capacity)
            {
                _entries.Dequeue();
            }

            _facts = current;
        }
    }

    /// <summary>Gets the events that a viewer may see, newest first.</summary>
    public List<EventView> Read(Viewer viewer)
    {
        Entry[] entries;
        lock (_lock)
        {
            entries = [.. _entries];
        }

        return
        [
            .. (from entry in Enumerable.Reverse(entries)
                let visible = Array.FindAll(entry.Groups, entry.Fact.NeedsAdmin ? viewer.Administers : viewer.Sees)
                where visible.Length > 0 || entry.Groups.Length == 0
                select new EventView(
                    entry.Time, entry.Fact.Health, entry.Fact.Text, [.. visible.Take(MaxNamedGroups)], visible.Length))
            .Take(MaxShown),
        ];
    }

    private static (string? Group, string Subject) KeyOf(Fact fact) => (fact.Group, fact.Subject);

    private sealed record Entry(long Time, Fact Fact, string[] Groups);
}
