namespace Replication.Access.Auditing;

/// <summary>Bounds the events of a window, and counts the rest. Each kind has its own budget, so that a flood of one
/// kind cannot hide another. Thread-safe.</summary>
internal sealed class FloodLimiter
{
    public static readonly TimeSpan Window = TimeSpan.FromSeconds(10);

    private const int MaxDenials = 20;
    private const int MaxOtherEvents = 1000;
    private const int MaxPrincipals = 10;

    private readonly Lock _lock = new();
    private readonly Dictionary<AuditKind, Budget> _budgets = [];
    private HashSet<(AuditKind, string)> _flooding = [];

    public bool Admit(AuditEvent entry)
    {
        string principal = entry.Principal ?? "";
        bool isDenial = entry.Kind is AuditKind.Denied or AuditKind.Unauthenticated;
        lock (_lock)
        {
            Budget budget = _budgets.GetValueOrDefault(entry.Kind) ?? (_budgets[entry.Kind] = new());
            if (isDenial
                ? budget.Admitted < MaxDenials && !_flooding.Contains((entry.Kind, principal))
                : budget.Admitted < MaxOtherEvents)
            {
                budget.Admitted++;
                return true;
            }

            string key = budget.Counts.Count < MaxPrincipals || budget.Counts.ContainsKey(principal) ? principal : "";
            budget.Counts[key] = budget.Counts.GetValueOrDefault(key) + entry.Count;
            return false;
        }
    }

    /// <summary>Returns the summaries, and renews the budgets except for callers who are still flooding.</summary>
    public List<AuditEvent> EndWindow()
    {
        lock (_lock)
        {
            List<AuditEvent> summaries =
            [
                .. _budgets.SelectMany(budget => budget.Value.Counts, (budget, counted) => new AuditEvent(budget.Key)
                {
                    Principal = counted.Key,
                    Count = counted.Value,
                    Detail = "summary of events that were not recorded individually",
                }),
            ];
            _flooding = [.. summaries.Where(sum => sum.Count > MaxDenials).Select(sum => (sum.Kind, sum.Principal!))];
            _budgets.Clear();
            return summaries;
        }
    }

    private sealed class Budget
    {
        public int Admitted { get; set; }

        public Dictionary<string, long> Counts { get; } = [];
    }
}
