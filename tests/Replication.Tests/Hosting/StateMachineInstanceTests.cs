using System.Buffers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Identity;

namespace Replication.Tests.Hosting;

public sealed class StateMachineInstanceTests : IDisposable
{
    private static readonly byte[] Five = [5];
    private readonly SingleNode _node = new();

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData("none", 0)]
    [InlineData("subclass", 100)]
    [InlineData("factory", 200)]
    [InlineData("transient", 0)]
    [InlineData("keyed", 300)]
    public async Task Groups_of_one_type_keep_separate_states_across_a_restart(string registration, int initial)
    {
        for (int run = 1; run <= 2; run++)
        {
            using IHost application = Build(["a", "b"], services => _ = registration switch
            {
                "subclass" => services.AddSingleton<Sum, SumFromHundred>(),
                "factory" => services.AddSingleton(_ => new Sum { Total = initial }),
                "transient" => services.AddTransient<Sum>(),
                "keyed" => services.AddKeyedSingleton("a", new Sum { Total = initial })
                    .AddKeyedSingleton("b", new Sum { Total = initial }),
                _ => services,
            });
            ReplicaHost host = await StartAsync(application);

            await host.StateMachine<Sum>("a").ProposeAsync(Five);

            (Sum a, Sum b) = (await MachineAsync(host, "a"), await MachineAsync(host, "b"));
            Assert.Equal((initial + (5 * run), initial), (a.Total, b.Total));
            Assert.Same(a, application.Services.GetRequiredKeyedService<Sum>("a"));
            Assert.Same(b, application.Services.GetRequiredKeyedService<Sum>("b"));
            await application.StopAsync();
            Assert.True(a.IsDisposed && b.IsDisposed);
        }
    }

    [Theory]
    [InlineData("a")]
    [InlineData("a", "b")]
    public async Task The_first_group_of_a_type_runs_the_injectable_singleton(params string[] groups)
    {
        using IHost application = Build(groups, _ => { });
        ReplicaHost host = await StartAsync(application);

        Assert.Same(application.Services.GetRequiredService<Sum>(), await MachineAsync(host, "a"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task One_registered_instance_for_two_groups_is_refused(bool throughFactory)
    {
        Sum shared = new();
        using IHost application = Build(["a", "b"], services =>
            _ = throughFactory ? services.AddSingleton(_ => shared) : services.AddSingleton(shared));

        await AssertRefusedAsync(() => application.StartAsync());
    }

    [Fact]
    public async Task One_instance_twice_in_a_definition_is_refused_before_a_group_is_opened()
    {
        await AssertRefusedAsync(() => _node.StartAsync(host =>
            host.StateMachines["a"] = host.StateMachines["b"] = new Sum()));

        Assert.Empty(_node.Files.List("groups"));
    }

    [Fact]
    public async Task A_factory_that_returns_no_new_instance_creates_no_group_and_harms_no_other()
    {
        Sum shared = new();
        await using ReplicaHost host = await _node.StartAsync(definition =>
            definition.StateMachineTypes["sum"] = group => group == "null" ? null! : shared);
        await CreateAsync("a");

        await AssertRefusedAsync(() => CreateAsync("b"));
        await Assert.ThrowsAsync<ArgumentException>(() => CreateAsync("null"));

        await host.StateMachine<Sum>("a").ProposeAsync(Five);
        Assert.Equal((5, false), (shared.Total, shared.IsDisposed));
        Assert.Single(GroupCatalog.Read(_node.Files), group => !group.IsCatalog);
        await host.RemoveGroupAsync("a");
        await AssertRefusedAsync(() => CreateAsync("b"));

        Task CreateAsync(string group) =>
            host.CreateGroupAsync(new GroupDefinition(group, GroupKind.StateMachine) { StateMachineType = "sum" });
    }

    private static async Task AssertRefusedAsync(Func<Task> action) => Assert.StartsWith(
        "Groups 'a' and 'b' were given the same Sum instance",
        (await Assert.ThrowsAsync<ArgumentException>(action)).Message,
        StringComparison.Ordinal);

    private static ValueTask<Sum> MachineAsync(ReplicaHost host, string group) =>
        host.StateMachine<Sum>(group).QueryAsync(machine => machine);

    private static async Task<ReplicaHost> StartAsync(IHost application)
    {
        await application.StartAsync();
        return application.Services.GetRequiredService<ReplicaHostAccess>().Host;
    }

    private IHost Build(string[] groups, Action<IServiceCollection> register)
    {
        HostApplicationBuilder builder = new(new HostApplicationBuilderSettings { DisableDefaults = true });
        register(builder.Services);
        ReplicationBuilder replication = builder.Services.AddReplication(SingleNode.Configure)
            .UseStorage(_ => _node.Initialize(), _ => new SegmentRecordLogFactory())
            .UseTransport((_, directory) => new InMemoryNetwork().CreateTransport(directory.Identity.NodeId));
        Array.ForEach(groups, group => replication.AddStateMachine<Sum>(group));
        return builder.Build();
    }

    private class Sum : IStateMachine, IDisposable
    {
        public int Total { get; set; }

        public bool IsDisposed { get; private set; }

        public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result) =>
            Total += command[0];

        public IStateMachineSnapshot CaptureSnapshot() => throw new NotSupportedException();

        public void RestoreSnapshot(Stream source) => throw new NotSupportedException();

        public void Dispose() => IsDisposed = true;
    }

    private sealed class SumFromHundred : Sum
    {
        public SumFromHundred() => Total = 100;
    }
}
