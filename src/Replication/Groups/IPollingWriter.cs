namespace Replication.Groups;

/// <summary>The log's writer, where it may stay awake between batches. Callable from any thread.</summary>
internal interface IPollingWriter
{
    /// <summary>Gets whether it looks for a batch now, so that nobody has to wake it. A hint: it may be wrong at
    /// once.</summary>
    bool IsPolling { get; }

    /// <summary>Lets it, and whoever else waits for the caller's processor, go first, as long as that is
    /// cheap.</summary>
    void OfferProcessor();
}
