namespace Replication.Services.Comparison;

internal enum Work
{
    Add,
    Get,
    IndexPage,
    Transaction,
    Update,
    Lock,
    ConsumeBacklog,
    ConsumeLive,
    Queue,
}

/// <summary>A row of the comparison.</summary>
/// <param name="Name">Selects it, and names its data.</param>
/// <param name="Target">The ratio that the project aims for; 0 for none.</param>
internal sealed record Line(string Name, string Label, Work Work, int Callers, double Target)
{
    public const int RoundTripMilliseconds = 60;

    public static Line[] All { get; } =
    [
        new("add", "Add with two indexes and an event", Work.Add, 64, 2),
        new("get", "Get", Work.Get, 64, 2.4) { Accounts = 10_000 },
        new("index-page", "Index page of 20", Work.IndexPage, 64, 1.5),
        new("transfer-alone", "Transfer among 10,000 accounts", Work.Transaction, 1, 1.2) { Accounts = 10_000 },
        new("transfer", "Transfer among 10,000 accounts", Work.Transaction, 64, 4) { Accounts = 10_000 },
        new("hot-transfer", "Transfer among 10 accounts", Work.Transaction, 64, 2) { Accounts = 10 },
        new("hot-transfer-4", "Transfer among 10 accounts, from four processes", Work.Transaction, 64, 1)
        {
            Accounts = 10, Processes = 4,
        },
        new("hot-update", "Update of one item", Work.Update, 64, 1.8) { Accounts = 1 },
        new("hot-update-4", "Update of one item, from four processes", Work.Update, 64, 1)
        {
            Accounts = 1, Processes = 4,
        },
        new("lock", "Take and release one lock", Work.Lock, 16, 0.9),
        new("consumer-backlog", "On a backlog", Work.ConsumeBacklog, 64, 1),
        new("consumer-live", "Beside the writers", Work.ConsumeLive, 64, 0.95),
        new("queue", "Enqueue and handle, in four processes", Work.Queue, 64, 2) { Processes = 4 },
        new("queue-batches", "The same, if PostgreSQL's handlers take 16 rows at once", Work.Queue, 64, 0)
        {
            Processes = 4, RowsPerFetch = 16,
        },
        new("queue-delayed", "Enqueue and handle, beside 1,000,000 delayed messages", Work.Queue, 64, 0)
        {
            Processes = 4, Delayed = 1_000_000,
        },
        new("far-transaction", "Transaction that reads five items, 60 ms between nodes", Work.Transaction, 1, 0)
        {
            Accounts = 10_000, Reads = 5, IsFar = true,
        },
        new("far-update", "Update, 60 ms between nodes", Work.Update, 1, 0) { Accounts = 10_000, IsFar = true },
    ];

    public int Accounts { get; init; }

    /// <summary>Gets how many accounts a transaction reads. It writes the first and the last.</summary>
    public int Reads { get; init; } = 2;

    public int Processes { get; init; } = 1;

    /// <summary>Gets how many messages wait for a later day. A queue has as many handlers as callers.</summary>
    public int Delayed { get; init; }

    /// <summary>Gets how many of PostgreSQL's handlers share a transaction, and so their failures.</summary>
    public int RowsPerFetch { get; init; } = 1;

    /// <summary>Gets whether the servers are <see cref="RoundTripMilliseconds"/> apart.</summary>
    public bool IsFar { get; init; }

    public bool IsConsumer => Work is Work.ConsumeBacklog or Work.ConsumeLive;

    public bool HasEvents => Work == Work.Add || IsConsumer;

    /// <summary>Gets how many orders exist at the start.</summary>
    public int Orders => Work == Work.IndexPage ? 100 * Order.Customers : 0;

    public static Line Named(string name) => All.Single(line => line.Name == name);
}
