namespace Replication;

/// <summary>Keeps the position of one claim of a consumer beside the effects of its records.</summary>
internal interface IConsumerCheckpoint
{
    /// <summary>Gets the cursor after which the claim reads. It is before the log's if effects were lost.</summary>
    LogCursor Start { get; }

    /// <summary>Saves a cursor before the log gets it. Returns false if the claim must end, because effects may have
    /// been lost or another claim has taken over.</summary>
    Task<bool> SaveAsync(LogCursor cursor, CancellationToken token);
}
