using Replication.Federation;

namespace Replication.Testing.Conformance;

/// <summary>A source, and the means to change the database behind it.</summary>
/// <param name="source">The source. It starts without keys.</param>
/// <param name="write">Sets a key to a value, or deletes it if the value is null. For a copy, it writes to the
/// primary and does not wait for replication.</param>
/// <param name="fail">Makes the data unreachable, for example by stopping the server or dropping the table.</param>
/// <param name="catchUp">For a copy, waits until it has all writes.</param>
public sealed class SourceUnderTest(
    IFederatedSource source, Func<string, string?, Task> write, Func<Task> fail, Func<Task>? catchUp = null)
{
    internal IFederatedSource Source { get; } = source ?? throw new ArgumentNullException(nameof(source));

    internal Func<string, string?, Task> WriteAsync { get; } = write ?? throw new ArgumentNullException(nameof(write));

    internal Func<Task> FailAsync { get; } = fail ?? throw new ArgumentNullException(nameof(fail));

    internal Func<Task> CatchUpAsync { get; } = catchUp ?? (() => Task.CompletedTask);
}
