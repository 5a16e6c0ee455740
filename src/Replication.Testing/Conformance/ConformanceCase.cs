namespace Replication.Testing.Conformance;

/// <summary>A test of one rule in an interface's contract.</summary>
public sealed class ConformanceCase
{
    private readonly Func<Task> _run;

    internal ConformanceCase(string name, Func<Task> run)
    {
        Name = name;
        _run = run;
    }

    /// <summary>Gets the rule as a sentence. It is unique within the suite.</summary>
    public string Name { get; }

    /// <summary>Runs the test with fresh state.</summary>
    /// <exception cref="ConformanceException">The test failed. The message begins with <see cref="Name"/>.</exception>
    public async Task RunAsync()
    {
        try
        {
            await _run().ConfigureAwait(false);
        }
        catch (ConformanceException error)
        {
            throw new ConformanceException($"{Name}: {error.Message}", error);
        }
        catch (Exception error)
        {
            throw new ConformanceException($"{Name}: {error.GetType().Name}: {error.Message}", error);
        }
    }

    /// <summary>Gets the name, for test runners.</summary>
    /// <returns><see cref="Name"/>.</returns>
    public override string ToString() => Name;
}
