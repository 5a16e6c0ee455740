using Replication.Testing.Checkers.Linearizability;

namespace Replication.Testing.Checkers;

/// <summary>The sequential specification of an object.</summary>
/// <remarks>Derive from <see cref="Model{TState}"/>, or use one of <see cref="LinearizabilityModels"/>. A model must be
/// stateless and thread-safe.</remarks>
public abstract class Model
{
    private protected Model()
    {
    }

    /// <summary>Gets the name, such as "cas-register".</summary>
    public abstract string Name { get; }

    /// <summary>Gets the object to which an operation belongs. Objects are checked separately.</summary>
    /// <param name="operation">The operation.</param>
    /// <returns>The key, by default. Return a constant if operations span keys.</returns>
    /// <remarks>Sound because linearizability is local (Herlihy and Wing 1990, theorem 1).</remarks>
    public virtual HistoryValue PartitionOf(Operation operation)
    {
        ArgumentNullException.ThrowIfNull(operation);
        return operation.Key;
    }

    /// <summary>Leaves out operations whose absence can change no verdict, such as reads of unknown outcome.</summary>
    internal abstract List<Operation> Relevant(List<Operation> operations);

    /// <summary>Compiles the relevant operations of one object.</summary>
    internal abstract Machine Compile(IReadOnlyList<Operation> operations, HistoryValue? initial, bool looksAhead);

    /// <summary>
    /// Groups operations (as places in the list) of which each can be left out whole, and what was linearizable still
    /// is.
    /// </summary>
    internal abstract List<List<int>> Removable(IReadOnlyList<Operation> operations);
}
