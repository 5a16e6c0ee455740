using Replication.Hosting;

namespace Replication.Storage.Caching;

/// <summary>The node's budget of file descriptors for tables. Closes the least recently used. Thread-safe.</summary>
internal sealed class OpenFiles(int limit)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<long, LinkedListNode<Handle>> _handles = [];
    private readonly LinkedList<Handle> _order = [];

    public int Count => _order.Count;

    public long Evictions { get; private set; }

    public long Reads { get; private set; }

    /// <summary>Reads from a file, which is opened if needed.</summary>
    /// <exception cref="ObjectDisposedException">The file was closed for good.</exception>
    public int Read(CachedFile file, Func<IFile> open, long offset, Span<byte> destination)
    {
        Handle handle = Find(file) ?? Add(file, new Handle(file.Id, open()));
        try
        {
            return handle.File.Read(offset, destination);
        }
        finally
        {
            handle.Release();
        }
    }

    /// <summary>Closes a file for good, as soon as no read of it is running.</summary>
    public void Close(CachedFile file)
    {
        Handle? closed;
        lock (_lock)
        {
            file.Close();
            closed = Remove(file.Id);
        }

        closed?.Release();
    }

    /// <summary>Has the next read open a file again, because it may have been replaced.</summary>
    public void Reopen(CachedFile file)
    {
        Handle? closed;
        lock (_lock)
        {
            closed = Remove(file.Id);
        }

        closed?.Release();
    }

    private Handle? Find(CachedFile file)
    {
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(file.IsClosed, file);
            Reads++;
            if (!_handles.TryGetValue(file.Id, out LinkedListNode<Handle>? node))
            {
                return null;
            }

            _order.Remove(node);
            _order.AddLast(node);
            return node.Value.Retain();
        }
    }

    private Handle Add(CachedFile file, Handle handle)
    {
        Handle? evicted = null;
        lock (_lock)
        {
            if (!file.IsClosed && !_handles.ContainsKey(file.Id))
            {
                _handles.Add(file.Id, _order.AddLast(handle.Retain()));
                evicted = _order.Count > limit ? Remove(_order.First!.Value.Id) : null;
                Evictions += evicted is null ? 0 : 1;
            }
        }

        evicted?.Release();
        return handle;
    }

    private Handle? Remove(long id)
    {
        if (_handles.Remove(id, out LinkedListNode<Handle>? node))
        {
            _order.Remove(node);
        }

        return node?.Value;
    }

    private sealed class Handle(long id, IFile file)
    {
        private int _users = 1;

        public long Id => id;

        public IFile File => file;

        public Handle Retain()
        {
            Interlocked.Increment(ref _users);
            return this;
        }

        public void Release()
        {
            if (Interlocked.Decrement(ref _users) == 0)
            {
                file.Dispose();
            }
        }
    }
}
