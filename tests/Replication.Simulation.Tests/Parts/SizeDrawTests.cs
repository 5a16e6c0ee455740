using System.Numerics;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Simulation.Tests.Parts;

public sealed class SizeDrawTests
{
    private readonly SizeDraw _sizes = new(new RandomStream(1, RandomPurpose.Sizes).Below);

    [Theory]
    [InlineData(0, 0)]
    [InlineData(1, 1)]
    [InlineData(32, 5)]
    [InlineData(1_000, 50)]
    [InlineData(65_536, 1_400)]
    public void Lengths_surround_every_power_of_two_and_are_small_on_average(int max, int maxMean)
    {
        int[] lengths = [.. Enumerable.Range(0, 20_000).Select(_ => _sizes.Length(max))];

        Assert.Equal((0, max), (lengths.Min(), lengths.Max()));
        Assert.InRange(lengths.Average(), 0, maxMean);
        for (int power = 1; power < max; power *= 2)
        {
            Assert.Superset(new HashSet<int> { power - 1, power, power + 1 }, lengths.ToHashSet());
        }
    }

    [Fact]
    public void Near_misses_differ_at_every_order_of_magnitude_from_both_ends()
    {
        string text = new('b', 4096);
        string[] misses = [.. Enumerable.Range(0, 2_000).Select(_ => _sizes.NearMiss(text))];
        IEnumerable<int> positions =
            misses.Where(miss => miss.Length == text.Length).Select(miss => miss.AsSpan().CommonPrefixLength(text));

        Assert.DoesNotContain(text, misses);
        Assert.Equal([4095, 4096, 4097], misses.Select(miss => miss.Length).Distinct().Order());
        Assert.Equal(Enumerable.Range(0, 13), Magnitudes(positions.Select(at => at + 1)));
        Assert.Equal(Enumerable.Range(0, 13), Magnitudes(positions.Select(at => text.Length - at)));

        static IEnumerable<int> Magnitudes(IEnumerable<int> numbers) =>
            numbers.Select(number => BitOperations.Log2((uint)number)).Distinct().Order();
    }
}
