namespace Replication.Patterns.Collections;

/// <summary>Runs a transaction whose function returns a value. For one call.</summary>
internal sealed class ValueTransaction<TResult>
{
    private readonly Func<JsonTransaction, Task<JsonTransactionDecision<TResult>>> _function;

    // Runs do not overlap, and only the last one can have committed.
    private TResult _last = default!;

    public ValueTransaction(Func<JsonTransaction, Task<JsonTransactionDecision<TResult>>> function)
    {
        ArgumentNullException.ThrowIfNull(function);
        _function = function;
    }

    /// <summary>Passes the function to a transaction without a value, and adds the value to its result.</summary>
    public async Task<JsonTransactionResult<TResult>> RunAsync(
        Func<Func<JsonTransaction, Task<JsonTransactionDecision>>, Task<JsonTransactionResult>> transact)
    {
        JsonTransactionResult result = await transact(DecideAsync).ConfigureAwait(false);
        return new(result) { Value = _last };
    }

    private async Task<JsonTransactionDecision> DecideAsync(JsonTransaction transaction)
    {
        JsonTransactionDecision<TResult>? decision = await _function(transaction).ConfigureAwait(false);
        if (decision is null or { HasValue: false, Decision.Status: JsonWriteStatus.Succeeded })
        {
            throw new InvalidOperationException(
                $"The transaction has a result of type {typeof(TResult).Name}, but its function returned no value. "
                + "Nothing was written. Return Commit(value) or Abort() on every path.");
        }

        _last = decision.Value;
        return decision.Decision;
    }
}
