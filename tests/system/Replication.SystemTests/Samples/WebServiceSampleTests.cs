using System.Text.Json;
using KvProcesses.Processes;

namespace Replication.SystemTests.Samples;

[Collection(Tool.ReleaseBuilds)]
public sealed class WebServiceSampleTests(ITestOutputHelper output) : IAsyncLifetime
{
    private const string NewVersion = "--ExtraStore=invoices";

    private readonly IReadOnlyList<int> _ports = FreePorts.Take(6);
    private readonly WebServiceInstance[] _current = new WebServiceInstance[3];
    private readonly List<WebServiceInstance> _all = [];
    private readonly ToolProcesses _processes = new();
    private string _assembly = "";

    public async ValueTask InitializeAsync() => _assembly = await RepositoryBuild.AssemblyOfAsync("samples/WebService");

    public async ValueTask DisposeAsync()
    {
        foreach (WebServiceInstance instance in _all)
        {
            output.WriteLine($"Log of {instance.Http.BaseAddress}:\n{await instance.KillAsync()}");
            instance.Dispose();
        }

        await _processes.DisposeAsync();
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task No_request_fails_and_each_order_has_its_event_through_a_kill_a_deploy_and_a_replacement()
    {
        using ReplicationClient admin =
            new(new() { Endpoints = { Address(0), Address(1), Address(2) }, CallTimeout = ToolProcesses.Patience });
        await Task.WhenAll(Enumerable.Range(0, 3).Select(slot => Start(slot).WaitForHealthAsync("live")));
        await admin.BootstrapAsync();
        await Task.WhenAll(_current.Select(instance => instance.ServeAsync()));

        await Start(await KillLeaderAsync(admin)).ServeAsync();

        for (int slot = 0; slot < 3; slot++)
        {
            await _current[slot].StopAsync();
            await Start(slot, NewVersion).ServeAsync();
        }

        await admin.KeyValueStore("invoices").PutStringAsync("1", "paid");

        int lost = await KillLeaderAsync(admin);
        Directory.Delete(_processes.PathOf($"data{lost}"), recursive: true);
        await Start(lost, NewVersion).WaitForHealthAsync("live");
        await Task.WhenAll(admin.Cluster.ReplaceNodeAsync(new(lost + 1), Address(lost)), _current[lost].ServeAsync())
            .WaitAsync(ToolProcesses.Patience);
        await Task.WhenAll(_current.Select(instance => instance.WaitForOrdersAsync()));

        await Task.WhenAll(_current.Select(instance => instance.DrainAsync()));
        Assert.Empty(_all.SelectMany(instance => instance.Failures));
        await Wait.UntilAsync(
            async () => await admin.KeyValueStore("orders").CountAsync(KeyRange.Prefix("_outbox/")) == 0);
        await CompareOrdersAndEventsAsync(_current[lost].Http, admin.KeyValueStore("orders"));
        Assert.Equal("paid", await admin.KeyValueStore("invoices").GetStringAsync("1"));
    }

    private async Task CompareOrdersAndEventsAsync(HttpClient http, IKeyValueReader store)
    {
        List<string> listed = [];
        for (string? next = ""; next is not null;)
        {
            var page = (await http.GetFromJsonAsync<JsonPage<JsonElement>>($"/orders?size=500&next={next}"))!;
            listed.AddRange(page.Items.Select(item => item.Id));
            next = page.ContinuationToken;
        }

        var events = (await http.GetFromJsonAsync<Dictionary<string, string>[]>("/events"))!;
        List<KeyValueItem> stored = await store.EnumerateAsync("orders/").ToListAsync();
        output.WriteLine($"{listed.Count} orders, {events.Length} records.");
        Assert.Empty(_all.SelectMany(instance => instance.Placed).Except(listed));
        Assert.Equal(stored.Count, listed.Count);
        Assert.Equal(
            stored.OrderBy(item => item.CreateRevision).Select(item => item.KeyAsString()),
            events.DistinctBy(each => each[OutboxEvent.IdHeader]).Select(each => each[OutboxEvent.KeyHeader]));
    }

    private async Task<int> KillLeaderAsync(ReplicationClient admin)
    {
        int slot = -1;
        await Wait.UntilAsync(async () =>
        {
            RemoteNodeStatus status = await admin.GetStatusAsync(Address(0));
            slot = status.Groups.Single(group => group.Group == "orders").Leader.Value - 1;
            return slot >= 0;
        });
        await _current[slot].KillAsync();
        await Task.WhenAll(_current.Except([_current[slot]]).Select(instance => instance.WaitForOrdersAsync()));
        return slot;
    }

    private Uri Address(int slot) => new($"http://127.0.0.1:{_ports[slot]}");

    // Every timeout keeps its default.
    private WebServiceInstance Start(int slot, params string[] settings)
    {
        string[] arguments =
        [
            $"--urls=http://127.0.0.1:{_ports[3 + slot]}", "--Logging:LogLevel:Microsoft=Warning",
            "--Logging:LogLevel:Microsoft.Extensions=None", "--Logging:Console:FormatterName=simple",
            "--Logging:Console:FormatterOptions:TimestampFormat=mm:ss.fff ",
            "--Replication:ClusterName=shop", $"--Replication:Members=1={Address(0)},2={Address(1)},3={Address(2)}",
            $"--Replication:NodeId={slot + 1}", $"--Replication:DataDirectory=data{slot}", .. settings,
        ];
        _all.Add(new(_processes.Start(KvNodeProgram.Prepare(arguments, assembly: _assembly)), _ports[3 + slot]));
        return _current[slot] = _all[^1];
    }
}
