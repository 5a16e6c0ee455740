namespace Replication.Storage.Caching;

/// <summary>The identity of an immutable file in the node's block cache and among its open files.</summary>
internal sealed class CachedFile(long id)
{
    private volatile bool _isClosed;

    public long Id => id;

    /// <summary>Gets or sets whether it will never be read again.</summary>
    public bool IsClosed
    {
        get => _isClosed;
        set => _isClosed = value;
    }
}
