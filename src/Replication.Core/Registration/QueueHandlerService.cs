using Microsoft.Extensions.DependencyInjection;
using Replication.Patterns.Queues;
using Replication.Stores;

namespace Replication;

/// <summary>Runs a queue's scoped handlers in the primary region, and restarts them after a failure.</summary>
internal sealed class QueueHandlerService<T, THandler>(
    IServiceProvider services, JsonQueue<T> queue, HelperSource<PartitionedStore> source, QueueHandlerOptions options)
    : HostedWork(services)
    where THandler : class, IQueueHandler<T>
{
    protected override Task WorkAsync(CancellationToken stop) => source.Turns.RunAsync(source.Name, ConsumeAsync, stop);

    private async Task ConsumeAsync(CancellationToken stop)
    {
        RetrySchedule pauses = new(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(30));
        for (long failures = 0; !stop.IsCancellationRequested; failures++)
        {
            try
            {
                // A handler that cannot be created would otherwise use up the retries of every message.
                await WithHandlerAsync(_ => default).ConfigureAwait(false);
                await source.RunAsync(store => queue.ConsumeAsync(store, HandleAsync, options, stop), stop)
                    .ConfigureAwait(false);
            }
            catch (Exception error)
            {
                (stop.IsCancellationRequested ? null : options.Logger)?.QueueFailed(error, queue.Name, source.Name);
            }

            await Task.Delay(pauses.DelayOf(failures), stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private ValueTask HandleAsync(QueueMessage<T> message, CancellationToken token) =>
        WithHandlerAsync(handler => handler.HandleAsync(message, token));

    private async ValueTask WithHandlerAsync(Func<THandler, ValueTask> use)
    {
        AsyncServiceScope scope = Services.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
        {
            await use(scope.ServiceProvider.GetRequiredService<THandler>()).ConfigureAwait(false);
        }
    }
}
