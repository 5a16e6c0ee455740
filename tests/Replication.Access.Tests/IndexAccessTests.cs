using Replication.Hosting;

namespace Replication.Access.Tests;

public sealed class IndexAccessTests : IAsyncLifetime
{
    private static readonly IndexDefinition City = new("u/", "city", [new("home.city", IndexMemberType.String)]);
    private static readonly IndexDefinition Mail = new("u/", "mail", [new("mail", IndexMemberType.String)], true);

    private readonly List<AccessController> _controllers = [];

    private TestCluster Cluster { get; } = NewCluster();

    private ReplicaHost Host { get; set; } = null!;

    private KeyValueStore Real => Host.KeyValueStore("kv");

    public async ValueTask InitializeAsync() => Host = await Cluster.StartOnlyNodeAsync();

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_controllers.Select(access => access.DisposeAsync().AsTask()));
        await Cluster.DisposeAsync();
    }

    [Fact]
    public async Task Creating_and_dropping_need_admin_on_the_prefix_and_declaring_needs_read()
    {
        AuthorizedStore service = With("prefixes: u/, allow: [read, write]");
        AuthorizedStore admin = With("prefixes: u/, allow: admin");
        await DeniedAsync(() => service.CreateIndexAsync(City));
        await DeniedAsync(() => With("prefixes: 'u/1', allow: admin").CreateIndexAsync(City));
        Assert.Empty((await Real.ListIndexesAsync()).Indexes);

        await admin.CreateIndexAsync(City);

        Assert.Equal(IndexState.Ready, (await service.CreateIndexAsync(City)).State);
        await DeniedAsync(() => service.CreateIndexAsync(new("u/", "city", City.Members, isUnique: true)));
        await DeniedAsync(() => With("prefixes: u/, allow: write").CreateIndexAsync(City));
        await DeniedAsync(() => service.DropIndexAsync(City));
        await DeniedAsync(() => admin.ReadIndexAsync(new(City)));
        Assert.True(await admin.DropIndexAsync(City));
    }

    [Theory]
    [InlineData("home.city", true)]
    [InlineData("HOME.City", true)]
    [InlineData("home", true)]
    [InlineData("home.city.zip", true)]
    [InlineData("home.cit", false)]
    [InlineData("home.street", false)]
    [InlineData("city", false)]
    public async Task A_lookup_is_denied_if_a_mask_on_any_readable_key_covers_a_member(string mask, bool isDenied)
    {
        await Real.PutStringAsync("u/1", """{"home":{"city":"Rome"}}""");
        await Real.CreateIndexAsync(City);
        AuthorizedStore store = With("allow: read", $"prefixes: u/9, mask: {mask}");

        Exception? error = await Record.ExceptionAsync(() => store.ReadIndexAsync(new(City)).AsTask());

        Assert.Equal(isDenied ? typeof(AccessDeniedException) : null, error?.GetType());
        AuthorizedStore blind = With("allow: read", $"prefixes: u/9, mask: {mask}", "prefixes: u/9, deny: read");
        Assert.Single((await blind.ReadIndexAsync(new(City))).Items);
    }

    [Fact]
    public async Task Problems_and_counts_need_unmasked_read_on_the_whole_prefix()
    {
        await Real.PutStringAsync("u/1", """{"mail":"a"}""");
        await Real.PutStringAsync("u/2", """{"mail":"a"}""");
        await Real.CreateIndexAsync(Mail);
        IndexQuery problems = new(Mail) { ProblemsOnly = true };

        foreach (AuthorizedStore store in
            new[] { With("prefixes: 'u/1', allow: read"), With("allow: read, mask: pin") })
        {
            await DeniedAsync(() => store.ReadIndexAsync(problems));
            Assert.Equal([new(Mail, IndexState.Invalid)], (await store.ListIndexesAsync()).Indexes);
            Assert.Equal(new(Mail, IndexState.Invalid), await store.CreateIndexAsync(Mail));
        }

        AuthorizedStore reader = With("prefixes: u/, allow: read");
        Assert.Equal(2, (await reader.ReadIndexAsync(problems)).Count);
        Assert.Equal(1, (await reader.ListIndexesAsync()).Indexes.Single().DuplicateValues);
        Assert.Single((await With("allow: admin").ListIndexesAsync()).Indexes);
        Assert.Empty((await With("prefixes: v/, allow: read", "allow: write").ListIndexesAsync()).Indexes);
    }

    [Fact]
    public async Task Pages_equal_those_of_a_store_with_only_the_visible_items()
    {
        AuthorizedStore store = With(
            "prefixes: 'u/a', allow: read", "prefixes: 'u/m', allow: read, mask: pin", "prefixes: u/a7, deny: read");
        KeyValueStore twin = Host.KeyValueStore("twin");
        await Task.WhenAll(Real.CreateIndexAsync(City).AsTask(), twin.CreateIndexAsync(City).AsTask());
        Random random = new(99);
        (KeyValueBatch all, KeyValueBatch visible) = (new(), new());
        for (int i = 0; i < 400; i++)
        {
            string key = $"u/{random.Pick('a', 'm', 'h', 'h', 'h', 'h', 'z', 'z')}{i}";
            string shown = $$"""{"home":{"city":"{{random.Next(5)}}"}""";
            all.Put(Bytes(key), Bytes(shown + (key[2] == 'm' ? ""","pin":1}""" : "}")));
            if (key[2] is 'a' or 'm' && !key.StartsWith("u/a7", StringComparison.Ordinal))
            {
                visible.Put(Bytes(key), Bytes(shown + "}"));
            }
        }

        // The mask withholds all of a value that is nested this deeply.
        string deep = new string('[', 70) + new string(']', 70);
        all.Put(Bytes("u/m-deep"), Bytes($$"""{"home":{"city":"1"},"deep":{{deep}}}"""));
        (await Real.WriteAsync(all)).EnsureCommitted();
        (await twin.WriteAsync(visible)).EnsureCommitted();

        for (int round = 0; round < 40; round++)
        {
            IndexQuery query = new(City)
            {
                Match = random.Next(4) == 0 ? [] : [$"\"{random.Next(6)}\""],
                Limit = random.Pick(1, 2, 7, int.MaxValue),
                Reverse = random.Next(2) == 0,
            };
            Assert.Equal(await PagesAsync(twin, query), await PagesAsync(store, query));
        }
    }

    private static async Task<List<string>> PagesAsync(IKeyValueStore store, IndexQuery query)
    {
        for (List<string> pages = []; ;)
        {
            KeyValuePage page = await store.ReadIndexAsync(query);
            pages.Add($"{page.Count} {string.Concat(page.Items.Select(item => Text(item.Key) + Text(item.Value)))}");
            if (!page.HasMore)
            {
                return pages;
            }

            query = query.ContinueAfter(page.Items[^1]);
            pages.Add(Convert.ToHexString(query.After.Span));
        }
    }

    private AuthorizedStore With(params string[] rules)
    {
        _controllers.Add(new(PolicyOf(rules)));
        return new(Real, _controllers[^1], Ana);
    }
}
