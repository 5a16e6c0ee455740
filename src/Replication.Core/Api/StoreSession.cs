namespace Replication;

/// <summary>Tracks what one user has written and read, in any number of stores. Pass it to
/// <see cref="KeyValueViewExtensions.WithSession"/>. Thread-safe.</summary>
/// <param name="token">The token of an earlier session to continue; null to start a new one.</param>
public sealed class StoreSession(SessionToken? token = null)
{
    private readonly Lock _gate = new();
    private volatile SessionToken _token = token ?? SessionToken.Empty;

    /// <summary>Gets the merged tokens of all results so far.</summary>
    public SessionToken Token => _token;

    /// <summary>Gets whether the token may have had no room for a store. Reads must then be linearizable.</summary>
    internal bool IsFull => _token.Positions.Length == SessionToken.MaxStores;

    internal bool HasWritten { get; private set; }

    /// <summary>Gets or sets the error with which a store refused the token.</summary>
    internal KeyValueStoreException? Refusal { get; set; }

    /// <summary>Gets or sets whether a session read found no replica that could serve it.</summary>
    internal bool WasUnavailable { get; set; }

    /// <summary>Adds what another session has seen.</summary>
    /// <exception cref="InvalidOperationException">The token would cover more than 32 stores.</exception>
    public void Merge(SessionToken other)
    {
        lock (_gate)
        {
            _token = _token.Merge(other);
        }
    }

    internal void Observe(StorePosition position, bool isWrite = false)
    {
        if (isWrite)
        {
            HasWritten = true;
        }

        try
        {
            if (!_token.Positions.Contains(position))
            {
                Merge(SessionToken.At(position));
            }
        }
        catch (InvalidOperationException) when (IsFull)
        {
            // A committed write must not look like a failure.
        }
    }
}
