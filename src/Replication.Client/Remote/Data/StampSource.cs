using System.Collections.Concurrent;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

using RequestId = Replication.Grpc.Api.V1.RequestId;

/// <summary>Keeps a recent basis for each group, so that a client's writes can be resent. Thread-safe.</summary>
/// <remarks>A wrong or old basis only gets an attempt refused, so races between updates are harmless.</remarks>
internal sealed class StampSource(bool isNode, TimeProvider time)
{
    public const int MaxProbedGroups = 64;

    // Twice the catalog's limit. The rest were deleted.
    private const int MaxGroups = 8192;

    // Well below the time for which a group remembers writes.
    private static readonly TimeSpan FreshFor = TimeSpan.FromSeconds(3);

    private readonly ConcurrentDictionary<string, Group> _groups = new(StringComparer.Ordinal);
    private readonly long _createdAt = time.GetTimestamp();

    /// <summary>Gets the groups whose basis the next health check should bring.</summary>
    public IEnumerable<string> Wanted => _groups.Where(pair => pair.Value.IsWritten)
        .OrderBy(pair => pair.Value.Learned.Timestamp).Take(MaxProbedGroups).Select(pair => pair.Key);

    public Group Of(string name) => _groups.TryGetValue(name, out Group? known) ? known : Add(name);

    /// <summary>Tells whether a write should ask for a basis first. A new client saves that round trip.</summary>
    public bool IsStale(Group group) => !group.Learned.IsWithin(FreshFor)
        && (isNode || group.IsWritten || time.GetElapsedTime(_createdAt) >= FreshFor);

    public void Learn(StatusResponse status)
    {
        foreach ((string name, StampBasis basis) in status.Bases)
        {
            Of(name).Learn(basis);
        }
    }

    // A Guid comes from the operating system's secure generator too. RandomNumberGenerator would load OpenSSL on Linux,
    // which a short command without TLS otherwise never needs. Each half fills in the other's version bits.
    private static long NewWriter()
    {
        byte[] random = Guid.NewGuid().ToByteArray();
        return BitConverter.ToInt64(random) ^ BitConverter.ToInt64(random, sizeof(long));
    }

    private Group Add(string name)
    {
        if (_groups.Count >= MaxGroups)
        {
            _groups.Clear();
        }

        return _groups.GetOrAdd(name, new Group(name, time));
    }

    /// <summary>The stamps of one client for one group.</summary>
    internal sealed class Group(string name, TimeProvider time)
    {
        private readonly long _writer = NewWriter() | 1;
        private readonly Lock _lock = new();
        private volatile Basis? _basis;
        private Task _fetch = Task.CompletedTask;
        private long _sequence;

        public string Name => name;

        public LastEvent Learned { get; } = new(time);

        public bool IsWritten => Volatile.Read(ref _sequence) > 0;

        /// <summary>Gets or sets the partition count if this is a whole store, which has no basis; else 0.</summary>
        public int Partitions { get; set; }

        /// <summary>Stamps a write; null if the group is known not to deduplicate.</summary>
        public RequestId? Next()
        {
            (Basis? basis, long sequence) = (_basis, Interlocked.Increment(ref _sequence));
            return basis is { History: 0 } ? null : new()
            {
                SessionId = RequestId.StampSession,
                Writer = _writer,
                Sequence = sequence,
                BasisHistory = basis?.History ?? 0,
                BasisPosition = basis?.Position ?? 0,
            };
        }

        public void Learn(StampBasis basis)
        {
            // A replica that is still catching up has no basis yet.
            if (basis.History != 0 || _basis is not { History: not 0 })
            {
                Learn(basis.History, basis.Position);
            }
        }

        public void Learn(long history, long position)
        {
            if (_basis is not { } known || known.History != history)
            {
                _basis = new(history) { Position = position };
            }
            else if (position > known.Position)
            {
                known.Position = position;
            }
            else if (position < known.Position)
            {
                return;
            }

            Learned.Record();
        }

        public void Forget()
        {
            _basis = null;
            Learned.Clear();
        }

        /// <summary>Runs one request for the basis on behalf of all waiting writes.</summary>
        public Task FetchAsync(Func<Group, Task> fetch)
        {
            lock (_lock)
            {
                return _fetch = _fetch.IsCompleted ? Task.Run(() => fetch(this)) : _fetch;
            }
        }
    }

    private sealed class Basis(long history)
    {
        public long History => history;

        public long Position { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }
    }
}
