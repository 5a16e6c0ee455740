namespace Replication;

/// <summary>Reads an ordered key-value store. Implementations must be thread-safe.</summary>
/// <remarks>The caller leaves keys unchanged until a call ends. Returned memory stays valid after the call. An
/// implementation may serve a stronger level than requested, and must throw rather than serve a weaker one.</remarks>
public interface IKeyValueReader
{
    /// <summary>Reads a key.</summary>
    /// <param name="key">The key; not empty.</param>
    /// <param name="consistency">How fresh the result must be; linearizable by default.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    /// <returns>The value, if the key exists, and the level at which it was served.</returns>
    /// <exception cref="ArgumentException">The key is empty or too long.</exception>
    /// <exception cref="QuorumUnavailableException">The level cannot be met now. Safe to retry.</exception>
    ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency = default, CancellationToken cancellationToken = default);

    /// <summary>Reads one page of a range from one state, in order of unsigned bytes.</summary>
    /// <param name="from">The first key, included; empty for no lower bound.</param>
    /// <param name="to">The end, excluded; empty for no upper bound.</param>
    /// <param name="limit">The most keys to return, at least 1.</param>
    /// <param name="consistency">How fresh the page must be; linearizable by default.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    /// <returns>The page. It may be shorter than the limit, but is not empty if the range continues.</returns>
    /// <exception cref="QuorumUnavailableException">The level cannot be met now. Safe to retry.</exception>
#pragma warning disable CA1716 // The parameter names match the released classes.
    ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default);
#pragma warning restore CA1716
}
