namespace Replication.Services.Comparison;

/// <summary>One process's handlers of a queue, for one pass. They do nothing but read the message.</summary>
internal sealed class Handlers : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _running;
    private long _handled;

    /// <param name="run">Passes each message to an action, until it is stopped.</param>
    public Handlers(Func<Action<Order>, CancellationToken, Task> run) => _running = run(Handle, _stop.Token);

    public long Handled => Interlocked.Read(ref _handled);

    /// <summary>Waits until no message is due or running. It asks only while its own handlers have none.</summary>
    public async Task DrainAsync(Func<Task<bool>> hasWork)
    {
        for (long seen = -1; seen != Handled || await hasWork(); await Task.Delay(5))
        {
            seen = Handled;
            await (_running.IsCompleted ? _running : Task.CompletedTask);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _stop.Dispose();
    }

    private void Handle(Order order)
    {
        Run.Check(order.Quantity > 0, "A message has lost its value.");
        Interlocked.Increment(ref _handled);
    }
}
