using Harness.Streams;
using Replication;
using Replication.Testing.Checkers;

namespace Harness.Operations.Clients;

/// <summary>Makes one write after another to a group, and records each outcome.</summary>
internal sealed class Writer(string group, CallRecorder recorder, Incidents incidents)
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    public Ledger Ledger { get; } = new(group);

    /// <summary>Writes until it is stopped.</summary>
    /// <param name="names">Gives each write a name of its own.</param>
    /// <param name="write">Makes one, and describes any failure.</param>
    /// <param name="stop">Stops it.</param>
    public async Task RunAsync(
        IEnumerable<string> names, Func<string, ValueTask<(WriteOutcome Outcome, string Detail)>> write,
        CancellationToken stop)
    {
        using IEnumerator<string> next = names.GetEnumerator();
        await incidents.RepeatAsync($"the writer of '{group}'", WriteNextAsync, stop);

        async Task WriteNextAsync()
        {
            await Task.Delay(Pause, stop);
            next.MoveNext();
            (string name, DateTimeOffset began) = (next.Current, DateTimeOffset.UtcNow);
            HistoryValue value = HistoryValue.FromText(name);
            (WriteOutcome outcome, string detail) = await recorder.RecordAsync(
                "write", HistoryValue.FromText(group), value, () => write(name), end => (TypeOf(end.Outcome), value));
            Ledger.Add(name, began, outcome);
            if (outcome != WriteOutcome.Committed)
            {
                incidents.Add(Impact.Outage, $"the writer of '{group}' got {outcome} for {name}: {detail}");
            }
        }
    }

    /// <summary>Waits for a write that begins from now on to be acknowledged.</summary>
    public Task AwaitProgressAsync()
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        return Eventually.HoldsAsync("availability", () => Ledger.HasProgressSince(now)
            ? null
            : $"'{group}' acknowledges no write. {incidents.Latest($"the writer of '{group}'")}");
    }

    public static HistoryEventType TypeOf(WriteOutcome outcome) => outcome switch
    {
        WriteOutcome.Committed => HistoryEventType.Ok,
        WriteOutcome.Indeterminate => HistoryEventType.Info,
        _ => HistoryEventType.Fail,
    };
}
