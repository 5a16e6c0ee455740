using System.Text.Json;
using MessagePack;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Recipes;

namespace Replication.Grpc.Tests.Stores;

public sealed class ExtensionTests : SingleNodeTest
{
    private static readonly Order Tea = new("tea", 2);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_examples_of_the_manual_work(bool isRemote)
    {
        IKeyValueStore store = StoreOf(isRemote);
        using StringWriter output = new() { NewLine = "|" };

        Assert.Equal((Tea, true), await StoreRecipes.UseAsync(store, output));
        Assert.False(await store.DeleteAsync("orders/1"));
        await Task.WhenAll(Enumerable.Range(0, 5).Select(_ => StoreRecipes.IncrementAsync(store)));
        Assert.Equal(5, await store.GetJsonAsync<int>("visits"));
        Assert.Equal(1, await LogRecipes.AppendOnceAsync(LogOf(isRemote), [1]));
        await LogRecipes.UseAsync(LogOf(isRemote), output);
        Assert.Equal($"orders/1: {Tea}|2: {Tea}|", output.ToString());
    }

    [Fact]
    public async Task Values_have_stable_encodings_and_absent_keys_are_null()
    {
        IKeyValueStore store = StoreOf(isRemote: false);
        await store.PutJsonAsync("json", Tea);
        await store.PutMessagePackAsync("packed", Tea);
        await store.PutStringAsync("empty", "");
        await LogOf(isRemote: false).AppendMessagePackAsync(Tea);

        Assert.Equal("""{"item":"tea","quantity":2}""", await store.GetStringAsync("json"));
        Assert.Equal(
            """{"Item":"tea","Quantity":2}""",
            MessagePackSerializer.ConvertToJson(await store.GetBytesAsync("packed")));
        Assert.Equal(Tea, await store.GetMessagePackAsync<Order>("packed"));
        Assert.Equal(Tea, (await LogOf(isRemote: false).ReadAsync(1).SingleAsync()).ReadMessagePack<Order>());
        Assert.Equal(("", null), (await store.GetStringAsync("empty"), await store.GetStringAsync("absent")));
        Assert.Null(await store.GetJsonAsync<int?>("absent"));
        await Assert.ThrowsAsync<JsonException>(() => store.GetJsonAsync<Order>("packed"));
        await Assert.ThrowsAsync<MessagePackSerializationException>(() => store.GetMessagePackAsync<int>("json"));
        await Assert.ThrowsAnyAsync<ArgumentException>(() => store.PutStringAsync("\ud800", "half a character"));
    }

    [Fact]
    public async Task Writes_that_do_not_commit_throw()
    {
        CopyRule impossible = new(2, 1, []);
        RemoteKeyValueStore store = Client.KeyValueStore("kv").WithAcknowledgement(impossible);
        RemoteReplicatedLog log = Client.ReplicatedLog("log").WithAcknowledgement(impossible);
        foreach (Task write in (Task[])[store.PutJsonAsync("a", 1), store.DeleteAsync("a"), log.AppendJsonAsync(1)])
        {
            WriteFailedException error = await Assert.ThrowsAsync<WriteFailedException>(() => write);
            Assert.Equal((RejectReason.CopyRuleUnmet, true), (error.Reason, error.IsSafeToRetry));
        }

        KeyValueWriteResult unknown = new() { Outcome = WriteOutcome.Indeterminate };
        Assert.False(Assert.Throws<WriteFailedException>(() => unknown.EnsureCommitted()).IsSafeToRetry);
    }

    [Fact]
    public async Task The_methods_are_minimal_API_handlers()
    {
        await using ServiceProvider services =
            new ServiceCollection().AddLogging().AddSingleton(StoreOf(isRemote: false)).BuildServiceProvider();

        Assert.Equal("", await InvokeAsync((IKeyValueStore store) => store.PutJsonAsync("1", Tea)));
        Assert.Equal(
            """{"item":"tea","quantity":2}""",
            await InvokeAsync((IKeyValueStore store, CancellationToken end) => store.GetJsonAsync<Order>("1", end)));
        Assert.Equal("null", await InvokeAsync((IKeyValueStore store) => store.GetJsonAsync<Order>("2")));

        async Task<string> InvokeAsync(Delegate handler)
        {
            using MemoryStream body = new();
            await RequestDelegateFactory.Create(handler, new() { ServiceProvider = services })
                .RequestDelegate(new DefaultHttpContext { RequestServices = services, Response = { Body = body } });
            return System.Text.Encoding.UTF8.GetString(body.ToArray());
        }
    }
}
