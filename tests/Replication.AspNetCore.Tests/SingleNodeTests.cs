using System.Buffers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication.Hosting;
using Replication.StateMachines;

namespace Replication.AspNetCore.Tests;

public sealed class SingleNodeTests : Applications
{
    [Fact]
    public async Task Development_needs_no_configuration_and_keeps_its_data()
    {
        IHost first = Build("", environment: "Development");
        IKeyValueStore injectedBeforeStart = Store(first);
        await first.StartAsync();
        await injectedBeforeStart.PutStringAsync("a", "1");
        await first.StopAsync();

        IHost second = Build("", environment: "Development");
        await second.StartAsync();
        Assert.Equal("1", await Store(second).GetStringAsync("a"));
        Assert.True(File.Exists(Path.Combine(Root.Path, "data", "identity")));
        Assert.Equal(["events", "orders"], second.Services.GetRequiredService<ReplicaHost>().Groups);
    }

    [Fact]
    public void Several_stores_are_injected_by_name()
    {
        IHost app = Build("", (services, section) =>
            services.AddReplicationNode(section).AddKeyValueStore("a").AddKeyValueStore("b"), "Development");

        IKeyValueStore store = app.Services.GetRequiredKeyedService<IKeyValueStore>("b");
        Assert.Equal("b", store.Name);
        Assert.Same(store, app.Services.GetRequiredKeyedService<IKeyValueReader>("b"));
        Assert.Contains("FromKeyedServices", Assert.Throws<InvalidOperationException>(() => Store(app)).Message);
    }

    [Theory]
    [InlineData("", true)]
    [InlineData("StopApplicationOnFault=false", false)]
    public async Task A_fault_stops_the_application_by_default(string settings, bool stops)
    {
        IHost app = Build(settings, (services, section) =>
            services.AddReplicationNode(section).AddStateMachine<ThrowingMachine>("m"), "Development");
        await app.StartAsync();
        CancellationToken leadership = await Node(app).WaitForLeadershipAsync("m").WaitAsync(Patience);
        CancellationToken stopping = app.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;

        await app.Services.GetRequiredService<ReplicatedStateMachine<ThrowingMachine>>().TryProposeAsync(new byte[1]);

        await CancelledAsync(leadership);
        await (stops ? CancelledAsync(stopping) : Task.Delay(200, stopping));
        (int exitCode, Environment.ExitCode) = (Environment.ExitCode, 0);
        Assert.Equal(stops ? 1 : 0, exitCode);
        Assert.False(await IsAsync(app, "live"));
        await app.StopAsync();
    }

    [Fact]
    public async Task A_local_store_is_durable()
    {
        await RunAsync(Root.Path);
        await using LocalStore reopened = await LocalStore.OpenAsync(Root.Path);
        Assert.Equal("hello", await reopened.GetStringAsync("greeting"));

        static async Task RunAsync(string directory)
        {
            // snippet: console
            await using var store = await LocalStore.OpenAsync(directory);
            await store.PutStringAsync("greeting", "hello");
            Console.WriteLine(await store.GetStringAsync("greeting"));
            // end
        }
    }

    [Fact]
    public async Task An_encrypted_local_store_opens_only_with_its_key()
    {
        string directory = Path.Combine(Root.Path, "store");
        KeyFile keys = KeyFile.Create(Path.Combine(Root.Path, "master.key"));
        await using (LocalStore store = await LocalStore.OpenEncryptedAsync(directory, keys))
        {
            await store.PutStringAsync("greeting", "hello");
        }

        await Assert.ThrowsAsync<EncryptionKeyException>(() => LocalStore.OpenAsync(directory));

        await using LocalStore reopened = await LocalStore.OpenEncryptedAsync(directory, keys);
        Assert.Equal("hello", await reopened.GetStringAsync("greeting"));
    }

    [Fact]
    public async Task In_memory_stores_are_independent()
    {
        await using var store = await LocalStore.CreateInMemoryAsync();
        await using var other = await LocalStore.CreateInMemoryAsync();

        (await store.CompareAndSetAsync("a"u8.ToArray(), (byte[]?)null, "1"u8.ToArray())).EnsureCommitted();

        Assert.Equal("1", await store.GetStringAsync("a"));
        Assert.Null(await other.GetStringAsync("a"));
    }

    private sealed class ThrowingMachine : IStateMachine
    {
        public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result) =>
            throw new InvalidOperationException("A bug in the application.");

        public IStateMachineSnapshot CaptureSnapshot() => throw new NotSupportedException();

        public void RestoreSnapshot(Stream source) => throw new NotSupportedException();
    }
}
