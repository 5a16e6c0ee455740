using Replication.Testing.Simulation.Randomness;

namespace Replication.Testing.Simulation;

/// <summary>The random numbers for one operation. They depend only on the seed and the operation's number, which makes
/// shrinking possible.</summary>
/// <remarks>A workload must use no other random source, or a seed will not replay.</remarks>
public sealed class WorkloadRandom
{
    private readonly RandomStream _random;
    private readonly Func<long> _unique;

    internal WorkloadRandom(RandomStream random, int client, Func<long> unique)
    {
        _random = random;
        _unique = unique;
        Client = client;
    }

    /// <summary>Gets the number of the client that asks: from 0 to below the number of clients.</summary>
    public int Client { get; }

    /// <summary>Returns a random number from 0 up to, but excluding, a bound.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The bound is below 1.</exception>
    public int Below(int bound)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(bound, 1);
        return _random.Below(bound);
    }

    /// <summary>Returns true with a probability from 0 to 1.</summary>
    public bool Chance(double probability) => _random.Chance(probability);

    /// <summary>Returns a positive number that is unique within the run, for values that a checker must tell
    /// apart.</summary>
    public long Unique() => _unique();
}
