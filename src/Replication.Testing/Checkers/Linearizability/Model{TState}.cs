using Replication.Testing.Checkers.Linearizability;

namespace Replication.Testing.Checkers;

/// <summary>The base class of your own model, which is written as a state machine.</summary>
/// <typeparam name="TState">The state. It must be immutable, with a cheap equality by content.</typeparam>
/// <example>
/// A counter takes two methods: <see cref="Initial"/> gives 0; <see cref="TryApply"/> adds the argument of an "add",
/// and of a "read" compares the result with the state if the result is known.
/// </example>
public abstract class Model<TState> : Model
    where TState : notnull
{
    /// <summary>Gets the state before the first operation.</summary>
    /// <param name="initial">The value asked for, or null for the model's own.</param>
    /// <returns>The state.</returns>
    /// <exception cref="ArgumentException">The model has no such value.</exception>
    public abstract TState Initial(HistoryValue? initial);

    /// <summary>Applies an operation, if its result is possible in a state.</summary>
    /// <param name="state">The state before.</param>
    /// <param name="operation">The operation. If its result is unknown, accept any.</param>
    /// <param name="after">The next state; ignored if the method returns false.</param>
    /// <returns>Whether the operation is legal in the state. The checker also considers that an operation with an
    /// unknown outcome never happened.</returns>
    /// <remarks>Deterministic and without side effects.</remarks>
    /// <exception cref="ArgumentException">The model has no such operation.</exception>
    public abstract bool TryApply(TState state, ModelOperation operation, out TState after);

    /// <summary>Tells whether an operation never changes the state.</summary>
    /// <param name="operation">The operation.</param>
    /// <returns>False by default. A correct true makes checks faster, and a wrong one makes verdicts wrong.</returns>
    public virtual bool IsReadOnly(ModelOperation operation) => false;

    /// <summary>Creates a filter that prunes the search. It is only an optimization.</summary>
    /// <param name="operations">The object's operations, except failed ones.</param>
    /// <returns>A function that returns false for a state through which no linearization passes; null, the default, for
    /// none.</returns>
    public virtual Func<TState, bool>? LookAhead(IReadOnlyList<ModelOperation> operations) => null;

    /// <summary>Creates a function that maps equivalent states to one of them. It is only an optimization.</summary>
    /// <param name="operations">The object's operations, except failed ones.</param>
    /// <returns>A function whose result allows the same sequences of these operations as its argument; null, the
    /// default, for none.</returns>
    public virtual Func<TState, TState>? Simplify(IReadOnlyList<ModelOperation> operations) => null;

    /// <summary>Formats a state for a counterexample.</summary>
    /// <param name="state">The state.</param>
    /// <returns>One line.</returns>
    public virtual string Describe(TState state) => state.ToString() ?? "";

    internal sealed override List<Operation> Relevant(List<Operation> operations) =>
        operations.FindAll(o => o.Outcome == HistoryEventType.Ok || !IsReadOnly(new ModelOperation(o)));

    internal sealed override Machine Compile(
        IReadOnlyList<Operation> operations, HistoryValue? initial, bool looksAhead) =>
        new InterningMachine<TState>(this, [.. operations.Select(o => new ModelOperation(o))], initial, looksAhead);

    internal sealed override List<List<int>> Removable(IReadOnlyList<Operation> operations)
    {
        List<List<int>> groups = [];
        for (int i = 0; i < operations.Count; i++)
        {
            if (IsReadOnly(new ModelOperation(operations[i])))
            {
                groups.Add([i]);
            }
        }

        return groups;
    }
}
