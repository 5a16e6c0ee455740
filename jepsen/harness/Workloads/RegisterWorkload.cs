using System.Globalization;
using Harness.Drivers;
using Replication;
using Replication.Testing.Checkers;

namespace Harness.Workloads;

/// <summary>Registers with reads, writes and compare-and-set; every value is written once at most. A key is left
/// behind after so many operations, so that each has a short history of its own.</summary>
/// <param name="registers">The registers; where their reads may be old, the checker must object.</param>
internal sealed class RegisterWorkload(IRegisters registers) : IWorkload
{
    private const int Places = 8;
    private const int OperationsPerKey = 300;
    private static readonly TimeSpan MaxWaitForWrite = TimeSpan.FromSeconds(1);
    private readonly long[] _operations = new long[Places];
    private long _lastValue;
    private TaskCompletionSource<string> _nextWrite = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <inheritdoc/>
    public string Model => "cas-register";

    /// <inheritdoc/>
    public NodeProgram Program => registers is EtcdRegisters ? NodeProgram.Etcd : NodeProgram.KeyValue;

    /// <inheritdoc/>
    /// <remarks>A partition soon blocks every ordinary client in a write to the old leader, for longer than that leader
    /// outlasts the election of the next. The first probe waits in a read instead, so it writes as soon as there is a
    /// new leader. The second waits for that write, and at once asks its node for the key.</remarks>
    public IReadOnlyList<Func<WorkloadClient, CancellationToken, Task>> Probes =>
    [
        (client, token) => CompareAndSetAsync(client, DrawKey(client), Interlocked.Increment(ref _lastValue), token),
        ReadNextWriteAsync,
    ];

    /// <inheritdoc/>
    public Task StepAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        string key = DrawKey(client);
        int kind = client.Random.Next(0, 100);
        if (kind < 40)
        {
            return ReadAsync(client, key, cancellationToken);
        }

        long value = Interlocked.Increment(ref _lastValue);
        return kind < 70
            ? WriteAsync(client, key, value, cancellationToken)
            : CompareAndSetAsync(client, key, value, cancellationToken);
    }

    /// <inheritdoc/>
    public async Task ReadAllAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        for (int place = 0; place < Places; place++)
        {
            long epochs = Interlocked.Read(ref _operations[place]) / OperationsPerKey;
            for (long epoch = 0; epoch <= epochs; epoch++)
            {
                await ReadAsync(client, KeyOf(place, epoch), cancellationToken).ConfigureAwait(false);
            }
        }
    }

    private Task ReadAsync(WorkloadClient client, string key, CancellationToken cancellationToken) => client.ReadAsync(
        "read", HistoryValue.FromText(key), () => registers.ReadAsync(client, key, cancellationToken));

    private Task WriteAsync(WorkloadClient client, string key, long value, CancellationToken cancellationToken) =>
        client.WriteAsync(
            "write", HistoryValue.FromText(key), value,
            () => NoteAsync(key, registers.WriteAsync(client, key, value, cancellationToken)));

    // What it demands is what the client reads just before: it holds often, and often not.
    private async Task CompareAndSetAsync(
        WorkloadClient client, string key, long value, CancellationToken cancellationToken)
    {
        HistoryValue? seen = null;
        await client.ReadAsync("read", HistoryValue.FromText(key), async () =>
        {
            Answer answer = await registers.ReadAsync(client, key, cancellationToken).ConfigureAwait(false);
            seen = answer.Value;
            return answer;
        }).ConfigureAwait(false);
        if (seen is { } expected)
        {
            await client.WriteAsync(
                "cas", HistoryValue.FromText(key), HistoryValue.FromList(expected, value),
                () => NoteAsync(key, registers.CompareAndSetAsync(client, key, expected, value, cancellationToken)))
                .ConfigureAwait(false);
        }
    }

    private async Task ReadNextWriteAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        Task<string> written = Volatile.Read(ref _nextWrite).Task;
        if (await Task.WhenAny(written, Task.Delay(MaxWaitForWrite, cancellationToken)) == written)
        {
            await ReadAsync(client, await written, cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task<Receipt> NoteAsync(string key, Task<Receipt> write)
    {
        Receipt receipt = await write.ConfigureAwait(false);
        if (receipt.Outcome == WriteOutcome.Committed)
        {
            Interlocked.Exchange(ref _nextWrite, new(TaskCreationOptions.RunContinuationsAsynchronously))
                .SetResult(key);
        }

        return receipt;
    }

    private string DrawKey(WorkloadClient client)
    {
        int place = client.Random.Next(0, Places);
        return KeyOf(place, Interlocked.Increment(ref _operations[place]) / OperationsPerKey);
    }

    private static string KeyOf(int place, long epoch) =>
        string.Create(CultureInfo.InvariantCulture, $"r{place}-{epoch}");
}
