namespace Replication.Api.Optimistic;

/// <summary>Notices calls that a transaction's function makes past its transaction.</summary>
internal static class RunningFunction
{
    private static readonly AsyncLocal<Predicate<string>?> Covers = new();

    /// <summary>Marks the rest of the calling method, and what it calls, as a transaction's function.</summary>
    /// <param name="covers">Tells whether the transaction is still open, and in the store of a name.</param>
    public static void Enter(Predicate<string> covers) => Covers.Value = covers;

    /// <exception cref="InvalidOperationException">The caller is the function of a transaction in that store.
    /// </exception>
    public static void RequireOutside(string storeName)
    {
        if (Covers.Value?.Invoke(storeName) == true)
        {
            throw new InvalidOperationException(
                $"A transaction's function cannot make this call on store '{storeName}', because the commit could "
                + "neither validate nor undo it. Use tx.GetAsync, tx.Add, tx.Replace, tx.Upsert, tx.Delete, "
                + "tx.Increment, tx.Enqueue and tx.Cancel. Run pages, lookups and other transactions before it.");
        }
    }
}
