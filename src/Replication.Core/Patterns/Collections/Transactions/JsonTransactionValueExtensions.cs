using Replication.Patterns.Collections;

namespace Replication;

/// <summary>Runs the transactions of <see cref="JsonTransactionExtensions"/> for functions that return a value with
/// <see cref="JsonTransaction.Commit{TResult}(TResult)"/>. They have the same guarantees and exceptions.</summary>
public static class JsonTransactionValueExtensions
{
    /// <summary>Runs a transaction. Its result has the value of the run that committed.</summary>
    public static Task<JsonTransactionResult<TResult>> TransactAsync<TResult>(
        this IKeyValueStore store, Func<JsonTransaction, Task<JsonTransactionDecision<TResult>>> function,
        CancellationToken cancellationToken = default) =>
        store.TransactAsync(function, TransactionLoop.DefaultTimeout, cancellationToken);

    /// <summary>Runs a transaction with a value, and starts no new run of its function after a timeout.</summary>
    public static Task<JsonTransactionResult<TResult>> TransactAsync<TResult>(
        this IKeyValueStore store, Func<JsonTransaction, Task<JsonTransactionDecision<TResult>>> function,
        TimeSpan timeout, CancellationToken cancellationToken = default) =>
        PartitionedStore.Of(store).TransactAsync(function, timeout, cancellationToken);

    /// <summary>Runs a transaction in the partition of its items. Its result has the value of the run that committed.
    /// </summary>
    public static Task<JsonTransactionResult<TResult>> TransactAsync<TResult>(
        this PartitionedStore store, Func<JsonTransaction, Task<JsonTransactionDecision<TResult>>> function,
        CancellationToken cancellationToken = default) =>
        store.TransactAsync(function, TransactionLoop.DefaultTimeout, cancellationToken);

    /// <summary>Runs a transaction with a value, and starts no new run of its function after a timeout.</summary>
    public static Task<JsonTransactionResult<TResult>> TransactAsync<TResult>(
        this PartitionedStore store, Func<JsonTransaction, Task<JsonTransactionDecision<TResult>>> function,
        TimeSpan timeout, CancellationToken cancellationToken = default) =>
        new ValueTransaction<TResult>(function).RunAsync(run => store.TransactAsync(run, timeout, cancellationToken));

    /// <summary>Runs a transaction across a collection and the others of its store. Its result has the value of the run
    /// that committed.</summary>
    public static Task<JsonTransactionResult<TResult>> TransactAsync<T, TResult>(
        this JsonCollection<T> collection, Func<JsonTransaction, Task<JsonTransactionDecision<TResult>>> function,
        CancellationToken cancellationToken = default) =>
        collection.TransactAsync(function, TransactionLoop.DefaultTimeout, cancellationToken);

    /// <summary>Runs a transaction with a value, and starts no new run of its function after a timeout.</summary>
    public static Task<JsonTransactionResult<TResult>> TransactAsync<T, TResult>(
        this JsonCollection<T> collection, Func<JsonTransaction, Task<JsonTransactionDecision<TResult>>> function,
        TimeSpan timeout, CancellationToken cancellationToken = default) =>
        new ValueTransaction<TResult>(function)
            .RunAsync(run => collection.TransactAsync(run, timeout, cancellationToken));
}
