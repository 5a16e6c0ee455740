using Microsoft.Extensions.DependencyInjection;

namespace Replication.AspNetCore.Tests.Collections;

[Collection(nameof(SharedCluster))]
public sealed class CollectionPrefixTests(SharedCluster.Nodes cluster)
{
    private static readonly JsonCollectionOptions Overlapping = new() { AllowPrefixOverlap = true };

    [Theory]
    [InlineData("tenant1")]
    [InlineData("acme-")]
    public async Task A_prefix_needs_a_separator(string prefix)
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);

        Assert.Throws<ArgumentException>(nameof(prefix), () => new JsonCollection<int>(store, prefix));
        Assert.Throws<ArgumentException>(nameof(prefix), () => Services().AddJsonCollection<int>("shop", prefix));
        Assert.True((await new JsonCollection<int>(store, $"{prefix}:").AddAsync("a", 1)).Succeeded);
    }

    [Fact]
    public async Task Items_under_a_prefix_without_a_separator_stay_reachable_with_their_index()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: true);
        await store.PutJsonAsync("tenant1ada", new User("Ada"));
        JsonCollection<User> users =
            new JsonCollection<User>(store, "tenant1", Overlapping).WithIndex("name", user => user.Name);
        await users.CreateIndexesAsync();

        Assert.Equal("Ada", (await users.GetAsync("ada"))!.Value.Name);
        Assert.Equal("ada", Assert.Single((await users.Index("name").GetPageAsync(["Ada"])).Items).Id);
        await store.DropIndexAsync(users.Index("name").Definition);
    }

    [Fact]
    public void Registrations_nest_only_if_the_outer_one_allows_it()
    {
        Refused(() => Services().AddJsonCollection<int>("shop", "a/").AddJsonCollection<int>("shop", "a/b/"));
        Refused(() => Services().AddJsonCollection<int>("shop", "a/b/", Overlapping)
            .AddJsonCollection<int>("shop", "a/"));
        Refused(() => Services().AddJsonCollection<int>("shop", "a/b/").AddKeyValueCache(prefix: "a/"));
        Refused(() => Services().AddKeyValueCache("shop", "a/b/").AddJsonCollection<int>("shop", "a/"));

        Assert.Null(Record.Exception(() => Services()
            .AddJsonCollection<int>("shop", "a/b/").AddJsonCollection<int>("shop", "a/", Overlapping)
            .AddKeyValueCache("other", "a/").AddKeyValueCache("shop", "", new() { AllowPrefixOverlap = true })));

        static void Refused(Func<object> register) =>
            Assert.Contains("AllowPrefixOverlap", Assert.Throws<ArgumentException>("prefix", register).Message);
    }

    private static ServiceCollection Services() => new();

    private sealed record User(string Name);
}
