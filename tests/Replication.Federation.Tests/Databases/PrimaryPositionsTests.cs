using Replication.Federation.Databases;

namespace Replication.Federation.Tests.Databases;

public sealed class PrimaryPositionsTests
{
    private readonly PrimaryPositions _positions = new();

    [Theory]
    [InlineData(99, null)]
    [InlineData(100, 9)]
    [InlineData(199, 9)]
    [InlineData(200, 8)]
    [InlineData(500, 8)]
    public void The_newest_replayed_sample_gives_the_bound(ulong replayed, int? seconds)
    {
        _positions.Add(At(1), "a", 100);
        _positions.Add(At(2), "a", 200);

        Assert.Equal(seconds, _positions.StalenessOf(At(10), "a", replayed)?.TotalSeconds);
    }

    [Fact]
    public void A_copy_of_an_idle_primary_is_as_fresh_as_the_last_sample()
    {
        _positions.Add(At(1), "a", 100);
        _positions.Add(At(60), "a", 100);

        Assert.Equal(At(1), _positions.StalenessOf(At(61), "a", 100));
        Assert.Equal(1, _positions.Count);
    }

    [Fact]
    public void Positions_of_another_history_prove_nothing()
    {
        _positions.Add(At(1), "old", 100);
        Assert.Null(_positions.StalenessOf(At(2), "new", 900));

        _positions.Add(At(3), "new", 200);
        _positions.Add(At(2), "old", 150);

        Assert.Null(_positions.StalenessOf(At(4), "old", 900));
        Assert.Null(_positions.StalenessOf(At(4), "new", 199));
        Assert.Equal(At(1), _positions.StalenessOf(At(4), "new", 200));
    }

    [Fact]
    public void Few_samples_bound_every_lag_closely_and_never_too_low()
    {
        const int Now = 5000;
        for (int second = 0; second < Now; second++)
        {
            _positions.Add(At(second), "a", (ulong)second);
        }

        Assert.Equal(PrimaryPositions.Capacity, _positions.Count);
        Assert.All(Enumerable.Range(1, Now), lag =>
            Assert.InRange(_positions.StalenessOf(At(Now), "a", (ulong)(Now - lag))!.Value, At(lag), At(lag) * 1.25));
    }

    private static TimeSpan At(int seconds) => TimeSpan.FromSeconds(seconds);
}
