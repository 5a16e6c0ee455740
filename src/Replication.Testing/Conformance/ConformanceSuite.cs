namespace Replication.Testing.Conformance;

/// <summary>Tests of an interface's contract, for any implementation and any test framework.</summary>
/// <remarks>The cases share no state, so they can run in any order, and concurrently if the implementation allows
/// it.</remarks>
public abstract class ConformanceSuite
{
    private readonly List<ConformanceCase> _cases = [];

    private protected ConformanceSuite()
    {
    }

    /// <summary>Gets the cases, in a fixed order.</summary>
    public IReadOnlyList<ConformanceCase> Cases => _cases;

    /// <summary>Runs the case with a name.</summary>
    /// <param name="name">Its <see cref="ConformanceCase.Name"/>.</param>
    /// <exception cref="ArgumentException">There is no such case.</exception>
    /// <exception cref="ConformanceException">The case failed.</exception>
    public Task RunAsync(string name) =>
        (_cases.Find(candidate => candidate.Name == name)
            ?? throw new ArgumentException($"The suite has no case \"{name}\".", nameof(name))).RunAsync();

    /// <summary>Runs all cases in order, and stops at the first failure.</summary>
    /// <exception cref="ConformanceException">A case failed.</exception>
    public async Task RunAllAsync()
    {
        foreach (ConformanceCase each in _cases)
        {
            await each.RunAsync().ConfigureAwait(false);
        }
    }

    private protected void Add(string name, Action run) => Add(name, () =>
    {
        run();
        return Task.CompletedTask;
    });

    private protected void Add(string name, Func<Task> run) => _cases.Add(new ConformanceCase(name, run));
}
