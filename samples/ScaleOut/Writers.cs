using System.Collections.Concurrent;
using System.Text;
using Replication;

namespace ScaleOut;

/// <summary>Writes new keys until it is stopped, and remembers the acknowledged ones.</summary>
internal sealed class Writers : IAsyncDisposable
{
    private readonly ConcurrentDictionary<string, Guid> _acknowledged = [];
    private readonly PartitionedStore _store;
    private readonly Task _running;
    private volatile bool _isStopping;
    private int _failed;

    public Writers(PartitionedStore store)
    {
        _store = store;
        _running = Task.WhenAll(Enumerable.Range(0, 8).Select(WriteAsync));
    }

    public ICollection<string> Keys => _acknowledged.Keys;

    public int Acknowledged => _acknowledged.Count;

    /// <summary>Gets how many writes were rejected or have an unknown outcome.</summary>
    public int Failed => _failed;

    /// <summary>Waits for more acknowledgements, which shows that the store still takes writes.</summary>
    public async Task WaitForAsync(int writes, CancellationToken token)
    {
        for (int goal = Acknowledged + writes; Acknowledged < goal;)
        {
            await await Task.WhenAny(_running, Task.Delay(50, token));
        }
    }

    /// <summary>Stops writing, scans the store, and counts the acknowledged writes that are missing or
    /// differ.</summary>
    public async Task<int> CountLostAsync(CancellationToken token)
    {
        await DisposeAsync();
        Dictionary<string, Guid> missing = new(_acknowledged);
        await foreach (KeyValueItem item in _store.EnumerateAsync("order/", cancellationToken: token))
        {
            string key = Encoding.UTF8.GetString(item.Key.Span);
            if (missing.TryGetValue(key, out Guid value) && item.Value.Span.SequenceEqual(value.ToByteArray()))
            {
                missing.Remove(key);
            }
        }

        return missing.Count;
    }

    public async ValueTask DisposeAsync()
    {
        _isStopping = true;
        await _running;
    }

    private async Task WriteAsync(int writer)
    {
        for (int number = 0; !_isStopping; number++)
        {
            (string key, Guid value) = ($"order/{writer}/{number}", Guid.NewGuid());
            KeyValueWriteResult result = await _store.TryPutAsync(Encoding.UTF8.GetBytes(key), value.ToByteArray());
            if (result.Outcome == WriteOutcome.Committed)
            {
                _acknowledged[key] = value;
            }
            else
            {
                Interlocked.Increment(ref _failed);
            }

            await Task.Delay(20);
        }
    }
}
