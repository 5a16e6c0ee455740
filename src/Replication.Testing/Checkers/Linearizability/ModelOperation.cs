namespace Replication.Testing.Checkers;

/// <summary>The part of an operation that a model sees. Equal operations are interchangeable.</summary>
public readonly record struct ModelOperation
{
    /// <summary>Initializes a new instance of the <see cref="ModelOperation"/> struct.</summary>
    /// <param name="operation">The operation of a history.</param>
    public ModelOperation(Operation operation)
    {
        ArgumentNullException.ThrowIfNull(operation);
        F = operation.F;
        Argument = operation.Argument;
        IsResultKnown = operation.Outcome == HistoryEventType.Ok;
        if (IsResultKnown)
        {
            Result = operation.Result;
            Position = operation.Completion!.Position;
        }
    }

    /// <summary>Gets the name of the operation.</summary>
    public string F { get; }

    /// <summary>Gets the argument.</summary>
    public HistoryValue Argument { get; }

    /// <summary>Gets whether the client got a response.</summary>
    /// <value>If false, the operation may have had any result.</value>
    public bool IsResultKnown { get; }

    /// <summary>Gets the result; null if it is not known.</summary>
    public HistoryValue Result { get; }

    /// <summary>Gets the position in the log that came with the result.</summary>
    public long? Position { get; }

    internal ArgumentException UnknownTo(string model) =>
        new($"The model \"{model}\" has no operation \"{F}\" with argument {Argument} and result {Result}.");
}
