namespace Replication.Tests.Kv.Revisions;

public sealed class ParserPropertyTests
{
    private static readonly string[] Fragments =
    [
        "", " ", ",", ":", "=", "==", "%", "-", ".", "0", "9", "A", "_", "e308", "NaN", "∞", "\0", "\ud800", "ms",
        "99999999999999999999",
    ];

    private readonly Random _random = new(1);

    [Fact]
    public void Tokens_round_trip_and_a_damaged_one_never_parses_as_another()
    {
        for (int i = 0; i < 300; i++)
        {
            SessionToken token = NextToken(_random.Next(1, 5));
            Assert.Equal(token, SessionToken.Parse($"{token}"));
            foreach (string text in Mutations($"{token}").Where(text => text.Length > 0).Take(100))
            {
                Assert.True(!SessionToken.TryParse(text, out SessionToken? parsed) || parsed.Equals(token), text);
            }
        }

        Assert.Throws<FormatException>(() => SessionToken.Parse("not a token"));
    }

    [Fact]
    public void Merging_tokens_takes_the_maximum_in_any_order_up_to_the_size_limit()
    {
        for (int i = 0; i < 300; i++)
        {
            (SessionToken a, SessionToken b, SessionToken c) = (NextToken(i % 4), NextToken(3), NextToken(i % 7));
            Assert.Equal(a.Merge(b).Merge(c), c.Merge(b).Merge(a).Merge(b));
            Assert.Equal(
                a.Positions.ToArray().Concat(b.Positions.ToArray()).GroupBy(position => position.StoreId)
                    .Select(store => store.Max(position => position.Revision)),
                a.Merge(b).Positions.ToArray().Select(position => position.Revision));
        }

        SessionToken full = NextToken(SessionToken.MaxStores);
        Assert.Equal((SessionToken.MaxLength, full), ($"{full}".Length, SessionToken.Parse($"{full}")));
        Assert.Throws<InvalidOperationException>(() => NextToken(SessionToken.MaxStores + 1));
    }

    [Fact]
    public void A_level_parses_with_a_valid_bound_or_fails_with_a_format_error()
    {
        Assert.Equal(
            ReadConsistency.BoundedStaleness(TimeSpan.FromSeconds(90)).WithFallback(ReadConsistency.ConsistentPrefix),
            ReadConsistency.Parse("bounded:1.5m, prefix"));
        Assert.All(
            Accepted(ReadConsistency.Parse, "bounded:2s,session", "snapshot:150ms,lease,eventual", "bounded:00:00:02"),
            level => Assert.InRange(level.MaxStaleness, TimeSpan.FromMilliseconds(1), TimeSpan.FromDays(365)));
    }

    [Fact]
    public void A_durability_round_trips_or_fails_with_a_format_error() => Assert.All(
        Accepted(WriteDurability.Parse, "quorum", "all", "regions:2", "regions:east,west", "geo:dr,all"),
        level => Assert.Equal(level, WriteDurability.Parse($"{level}")));

    [Fact]
    public void A_tentative_id_round_trips_or_fails_with_a_format_error() => Assert.All(
        Accepted(TentativeWrite.Parse, "1-2-3", $"{long.MaxValue}-70-12345"),
        write => Assert.Equal(write, TentativeWrite.Parse($"{write}")));

    private List<T> Accepted<T>(Func<string, T> parse, params string[] examples)
    {
        List<T> accepted = [.. examples.Select(parse)];
        foreach (string text in examples.SelectMany(example => Mutations(example).Take(1000)))
        {
            Exception? error = Record.Exception(() => accepted.Add(parse(text)));
            Assert.True(error is null or FormatException, $"'{text}' threw {error?.GetType()}.");
        }

        return accepted;
    }

    private IEnumerable<string> Mutations(string original)
    {
        for (string text = original; ; text = _random.Next(2) == 0 ? original : text)
        {
            int at = _random.Next(text.Length + 1);
            int end = _random.Next(8) == 0 ? text.Length : Math.Min(text.Length, at + _random.Next(3));
            yield return text = text[..at] + Fragments[_random.Next(Fragments.Length)] + text[end..];
        }
    }

    private SessionToken NextToken(int stores) => Enumerable.Range(1, stores)
        .Select(store => SessionToken.At(new(store, store, _random.NextInt64(), new(_random.NextInt64()))))
        .Aggregate(SessionToken.Empty, (all, token) => all.Merge(token));
}
