using Replication;

// Runs once in the cluster. Change the limits later with 'replication log retention events'.
internal sealed class EventRetention(IReplicatedLog events) : ISingletonJob
{
    public async Task RunAsync(LockHandle held, CancellationToken cancellationToken) =>
        await events.SetRetentionAsync(new() { MaxAge = TimeSpan.FromDays(7), MaxBytes = 1 << 30 }, cancellationToken);
}
