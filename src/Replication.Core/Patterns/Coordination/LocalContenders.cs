using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Replication.Patterns.Coordination;

/// <summary>The callers that want one lock through one store object. Bounds their concurrent calls and watches, so that
/// no number of them can crowd out the holder, which is not limited. Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphores never create a wait handle.")]
internal sealed class LocalContenders
{
    public const int MaxJoins = 8;
    public const int MaxRenewals = 16;
    public const int MaxWatches = 16;

    private static readonly ConditionalWeakTable<IKeyValueStore, Dictionary<string, LocalContenders>> ByStore = [];

    private readonly Dictionary<string, LocalContenders> _byLock;
    private readonly string _prefix;
    private readonly SemaphoreSlim _joins = new(MaxJoins);
    private readonly SortedDictionary<(FencingToken JoinedAt, long LeaseId), TaskCompletionSource> _queued = [];
    private int _callers;
    private long _joined;

    private LocalContenders(Dictionary<string, LocalContenders> byLock, string prefix) =>
        (_byLock, _prefix) = (byLock, prefix);

    /// <summary>Gets the permits for the renewals of waiters.</summary>
    public SemaphoreSlim Renewals { get; } = new(MaxRenewals);

    /// <summary>Gets how many callers have joined the store's queue so far.</summary>
    public long Joined => Volatile.Read(ref _joined);

    /// <summary>Gets how many callers wait in the store's queue.</summary>
    public int Queued
    {
        get
        {
            lock (_queued)
            {
                return _queued.Count;
            }
        }
    }

    /// <summary>Counts a caller until it calls <see cref="Exit"/>.</summary>
    public static LocalContenders Enter(IKeyValueStore store, string prefix)
    {
        Dictionary<string, LocalContenders> byLock = ByStore.GetValue(store, static _ => []);
        lock (byLock)
        {
            LocalContenders contenders = byLock.GetValueOrDefault(prefix) ?? (byLock[prefix] = new(byLock, prefix));
            contenders._callers++;
            return contenders;
        }
    }

    public void Exit()
    {
        lock (_byLock)
        {
            if (--_callers == 0)
            {
                _byLock.Remove(_prefix);
            }
        }
    }

    /// <summary>Waits, in order of arrival, for a permit to join the queue. Disposing it twice is harmless.</summary>
    public async Task<IDisposable> BeginJoinAsync(CancellationToken cancellationToken)
    {
        await _joins.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            // Each further waiter adds renewals, so those that are already due go first.
            await Renewals.WaitAsync(cancellationToken).ConfigureAwait(false);
            Renewals.Release();
            return new Permit(_joins);
        }
        catch
        {
            _joins.Release();
            throw;
        }
    }

    /// <summary>Records a caller's place in the store's queue until <see cref="Remove"/>.</summary>
    /// <returns>Completes when few of these callers are ahead. Until then it cannot be next, and need not watch.
    /// </returns>
    public Task AddAsync(FencingToken joinedAt, long leaseId)
    {
        TaskCompletionSource nearFront = new(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_queued)
        {
            _joined++;
            _queued.Add((joinedAt, leaseId), nearFront);
            WakeFront();
        }

        return nearFront.Task;
    }

    public void Remove(FencingToken joinedAt, long leaseId)
    {
        lock (_queued)
        {
            _queued.Remove((joinedAt, leaseId));
            WakeFront();
        }
    }

    private void WakeFront()
    {
        foreach (TaskCompletionSource nearFront in _queued.Values.Take(MaxWatches))
        {
            nearFront.TrySetResult();
        }
    }

    private sealed class Permit(SemaphoreSlim permits) : IDisposable
    {
        private SemaphoreSlim? _permits = permits;

        public void Dispose() => Interlocked.Exchange(ref _permits, null)?.Release();
    }
}
