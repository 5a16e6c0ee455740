using Microsoft.Extensions.DependencyInjection;
using Replication;

namespace ShopService;

/// <summary>The singleton job. It counts in the key <c>job</c>, and notes there if a fencing token ever fell.</summary>
internal sealed class Ticker([FromKeyedServices("shop")] IKeyValueStore store) : ISingletonJob
{
    public async Task RunAsync(LockHandle held, CancellationToken cancellationToken)
    {
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(500));
        do
        {
            State last = await store.GetJsonAsync<State>("job", cancellationToken) ?? new(0, null, false);
            bool hasFallen = last.Token is not null && held.FencingToken < FencingToken.Parse(last.Token);
            State next = new(last.Ticks + 1, $"{held.FencingToken}", last.HasFallen || hasFallen);
            KeyValueTransaction save = new KeyValueTransaction().If(held.Guard).ThenPutJson("job", next);
            (await store.CommitAsync(save, default, cancellationToken)).EnsureCommitted();
        }
        while (await timer.WaitForNextTickAsync(cancellationToken));
    }

    private sealed record State(long Ticks, string? Token, bool HasFallen);
}
