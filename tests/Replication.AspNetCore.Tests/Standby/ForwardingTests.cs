using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Caching.Distributed;
using Replication.Grpc.Settings;
using Replication.Grpc.Tests.Security;
using Replication.Hosting;
using Replication.Primitives;

namespace Replication.AspNetCore.Tests.Standby;

[Trait("Size", "Large")]
public sealed class ForwardingTests : Regions
{
    public ForwardingTests() => Options = options => options.Host.Standby.ForwardToPrimary = true;

    [Fact]
    public async Task Writes_and_linearizable_reads_follow_the_primary_and_weaker_reads_need_none()
    {
        Options += options => options.Host.WriteTimeout = TimeSpan.FromSeconds(5);
        Program = node => node.Services.AddKeyValueCache()
            .AddJsonCollection<Order>("parts", "orders/", outbox: "events", partitioned: true)
            .AddLogConsumer<Mailer>(null, "Mailer");
        (WebApplication east, WebApplication west) = await StartBothAsync();
        await Node(east).Host.CreateStoreAsync("parts", GroupKind.KeyValueStore, new StoreLayout { Partitions = 2 });
        await CopiedAsync(west, [.. PartitionName.GroupsOf("parts", 2)]);
        (IKeyValueStore store, IReplicatedLog log) = (Store(west), Get<IReplicatedLog>(west));
        JsonCollection<Order> orders = Get<JsonCollection<Order>>(west);

        IndexQuery byMail = new(new("u/", "mail", [new("mail", IndexMemberType.String)], isUnique: true));
        await store.CreateIndexAsync(byMail.Index);
        await store.ReadIndexAsync(byMail, ReadConsistency.Eventual);
        await store.PutStringAsync("u/1", """{"mail":"ann"}""");
        Task<KeyValueStoreException> refusal =
            Assert.ThrowsAsync<KeyValueStoreException>(() => store.PutStringAsync("u/2", """{"mail":"ann"}"""));
        Assert.Equal("mail", (await refusal).IndexName);
        await store.PutStringAsync("a", "1");
        await Get<IDistributedCache>(west).SetStringAsync("cart", "tea");
        await orders.AddAsync("1", new("0"));
        await orders.UpdateAsync("1", _ => new("1"), order => [OutboxEvent.Create("changed", order)]);
        await SeenAsync("east mailed 1");
        await using (LogProducer producer = log.CreateProducer())
        {
            await producer.AppendAsync("""{"id":"2"}"""u8.ToArray());
        }

        Assert.Equal(ReadLevel.Linearizable, (await store.GetAsync("a")).Level);
        Assert.Equal("1", await Store(east).GetStringAsync("a"));
        Assert.Equal(2, await log.ReadAsync(1).CountAsync());
        await Assert.ThrowsAsync<ArgumentException>(
            async () => await store.TryWriteAsync(new KeyValueBatch().RequireVersion("a"u8.ToArray(), new(1))));
        await UntilAsync(async () => (await log.GetInfoAsync(ReadConsistency.Eventual)).LastPosition == 2);
        await UntilAsync(async () => await store.CountAsync("_cache/cart", ReadConsistency.Eventual) == 1);

        await StopAsync(east);
        Task<string?> cached = Get<IDistributedCache>(west).GetStringAsync("cart");
        Task<KeyValueReadResult> fallen = store.GetAsync("a", ReadConsistency.Parse("linearizable,prefix")).AsTask();
        await Assert.ThrowsAsync<NotPrimaryException>(() => store.GetStringAsync("a"));
        Assert.Equal("tea", await cached);
        Assert.Single((await store.ReadIndexAsync(byMail, ReadConsistency.Eventual)).Items);
        Assert.Single((await store.ListIndexesAsync(ReadConsistency.Eventual)).Indexes);
        Assert.Equal(ReadLevel.ConsistentPrefix, (await fallen).Level);
        Assert.Equal(2, await log.ReadAsync(1, ReadConsistency.Eventual).CountAsync());
        Assert.Equal(2, await log.SubscribeAsync(1).Take(2).CountAsync());

        await StandbyOf(west).FailoverAsync();
        await store.PutStringAsync("a", "2");
        Assert.Equal("2", await store.GetStringAsync("a"));
    }

    [Fact]
    public async Task A_transaction_in_the_standby_region_does_not_wait_for_the_copy()
    {
        Options += options => options.Host.ReadTimeout = 10 * Patience;
        (WebApplication east, WebApplication west) = await StartBothAsync();
        await Node(west).Host.Links("orders").PauseAsync("standby");
        JsonCollection<int> numbers = new(Store(west), "n/");
        await numbers.AddAsync("b", 1);

        await numbers.TransactAsync(async tx =>
        {
            Assert.Null(await tx.GetAsync(numbers, "a"));
            tx.Add(numbers, "a", (await tx.GetAsync(numbers, "b"))!.Value);
            return tx.Commit();
        }).WaitAsync(Patience);

        Assert.Equal(1, await Store(east).GetJsonAsync<int>("n/a"));
        Assert.Equal(2, (await numbers.GetManyAsync(["a", "b"]).WaitAsync(Patience)).Items.Count);
    }

    [Fact]
    public async Task No_write_is_lost_or_repeated_in_a_switchover_and_a_client_session_ends()
    {
        (WebApplication east, WebApplication west) = await StartBothAsync();
        ClientSession session = await Store(west).OpenSessionAsync();
        (await Store(west).PutAsync("a"u8.ToArray(), "1"u8.ToArray(), session.Next())).EnsureCommitted();

        Task switchover = StandbyOf(west).SwitchoverAsync();
        int[] writes = await Task.WhenAll(AppendAsync(Store(east)), AppendAsync(Store(west)));
        await switchover;

        Assert.Equal(writes.Sum(), (await Store(east).GetStringAsync("count"))!.Length);
        KeyValueWriteResult late = await Store(west).TryPutAsync("a"u8.ToArray(), "2"u8.ToArray(), session.Next());
        Assert.Equal((WriteOutcome.Rejected, RejectReason.SessionExpired), (late.Outcome, late.Reason));

        async Task<int> AppendAsync(IKeyValueStore store)
        {
            int count = 0;
            for (int after = 0; after < 3 && count < 10_000; after += switchover.IsCompleted ? 1 : 0, count++)
            {
                (await store.AppendAsync("count"u8.ToArray(), "x"u8.ToArray())).EnsureCommitted();
            }

            return count;
        }
    }

    [Fact]
    public async Task A_user_reads_own_writes_in_either_region_even_if_the_copy_has_stopped()
    {
        Program = node => node.Services.AddReplicationSessions();
        Routes = app =>
        {
            app.UseReplicationSessions();
            app.MapPost("/put/{value}", (string value, IKeyValueStore store) => store.PutStringAsync("a", value));
            app.MapPost("/get", async (IKeyValueStore store) =>
                await store.GetAsync("a") is var read ? $"{read.Level} {read.ValueAsString()}" : "");
        };
        (WebApplication east, WebApplication west) = await StartBothAsync();
        using HttpClient http = new(new SocketsHttpHandler { CookieContainer = new(), UseProxy = false });

        await CheckAsync("1", east, west);
        await CheckAsync("2", west, west);
        await StandbyOf(west).SwitchoverAsync();
        Assert.Equal("Session 2", await SendAsync(east, "get"));
        await CheckAsync("3", east, east);
        await CheckAsync("4", east, west);
        await Node(east).Host.Links("orders").PauseAsync("standby");
        await CheckAsync("5", east, east);
        long written = (await Store(east).PutAsync("b", "1")).Position.Revision;
        Assert.Equal(written, (await Store(east).ReadChangesAsync(new(KeyRange.All))).Position.Revision);

        async Task CheckAsync(string value, WebApplication writer, WebApplication reader)
        {
            await SendAsync(writer, $"put/{value}");
            Assert.Equal($"Session {value}", await SendAsync(reader, "get"));
        }

        async Task<string> SendAsync(WebApplication app, string path)
        {
            using HttpResponseMessage response = await http.PostAsync($"{app.Urls.Single()}/{path}", null);
            Assert.Equal(HttpStatusCode.OK, response.StatusCode);
            return await response.Content.ReadAsStringAsync();
        }
    }

    [Fact]
    public async Task A_primary_without_the_option_is_not_called_and_an_excluded_store_stays_local()
    {
        Options = options => options.Host.Standby.ForwardToPrimary = options.ClusterName == West;
        Options += options => options.Host.Standby.Exclude = "own";
        Program = node => node.AddKeyValueStore("own");
        (WebApplication east, WebApplication west) = await StartBothAsync();

        NotPrimaryException error =
            await Assert.ThrowsAsync<NotPrimaryException>(() => Get<IKeyValueStore>(west, "orders").PutAsync("a", "1"));
        await Get<IKeyValueStore>(west, "own").PutAsync("a", "1");

        Assert.Contains("ForwardToPrimary", error.Message);
        Assert.Null(await Get<IKeyValueStore>(east, "own").GetStringAsync("a"));
    }

    [Fact]
    public async Task The_policy_of_the_primary_applies_to_the_certificate_of_the_node()
    {
        using TestAuthority authority = new();
        string policy = Path.Combine(Root.Path, "policy.yaml");
        await AllowAsync("read, write, admin");
        Scheme = "https";
        OperatorOptions = region => new()
        {
            ClusterId = ClusterText.IdOf(region),
            Certificate = authority.Issue(["spiffe://shop/root"]),
            Authorities = { authority.Certificate },
        };
        Options += options =>
        {
            options.Transport.Certificate = authority.IssueNode(ClusterText.IdOf(options.ClusterName!), 1);
            options.Transport.Authorities.Add(authority.Certificate);
            options.Transport.Access.PolicyFile = policy;
        };
        (WebApplication east, WebApplication west) = await StartBothAsync();
        await Store(west).PutStringAsync("a", "1");

        await AllowAsync("read, admin");

        await PassesAsync(() => Assert.ThrowsAsync<AccessDeniedException>(() => Store(west).PutStringAsync("a", "1")));
        Assert.Equal("1", await Store(east).GetStringAsync("a"));

        Task AllowAsync(string rights) => File.WriteAllTextAsync(policy, $$"""
            version: 1
            principals:
              root: [{certificate: "spiffe://shop/root"}]
              east: [{certificate: "replication://{{ClusterText.IdOf(East)}}/node/*"}]
              west: [{certificate: "replication://{{ClusterText.IdOf(West)}}/node/*"}]
            rules:
              - {principals: [root, east], stores: ["*"], allow: [read, write, admin]}
              - {principals: [west], stores: ["*"], allow: [{{rights}}]}
            """);
    }
}
