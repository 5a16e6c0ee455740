namespace Replication;

/// <summary>Lets the library's own reads work in a service that runs on a standby.</summary>
internal static class StandbyReads
{
    /// <summary>Reads linearizably on a primary, and from the copy on a standby.</summary>
    /// <remarks>A fallback level would also apply to a primary without a quorum, which must fail instead.</remarks>
    public static async Task<T> ReadAsync<T>(Func<ReadConsistency, Task<T>> read)
    {
        try
        {
            return await read(ReadConsistency.Linearizable).ConfigureAwait(false);
        }
        catch (NotPrimaryException error) when (error.IsFromStandby)
        {
            return await read(ReadConsistency.ConsistentPrefix).ConfigureAwait(false);
        }
    }
}
