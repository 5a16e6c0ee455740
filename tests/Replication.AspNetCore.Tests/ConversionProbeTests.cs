using System.Net;
using Grpc.Health.V1;
using Grpc.Net.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using static Grpc.Health.V1.HealthCheckResponse.Types;

namespace Replication.AspNetCore.Tests;

public sealed class ConversionProbeTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(1);

    [Fact]
    public async Task During_a_long_conversion_the_application_starts_and_the_node_is_live_but_not_ready()
    {
        using TemporaryDirectory data = new("conversion");
        IPEndPoint endpoint = new(IPAddress.Loopback, FreePorts.Take(1)[0]);
        using ConversionPause pause = new();
        using (IHost first = Build())
        {
            await first.StartAsync();
            await first.StopAsync();
        }

        // As a crash in the last step of a conversion leaves it.
        string values = Path.Combine(Directory.GetDirectories(Path.Combine(data.Path, "groups"))[0], "values");
        Directory.CreateDirectory(values);
        using IHost application = Build();
        ReplicationNode node = application.Services.GetRequiredService<ReplicationNode>();
        node.ConversionWait = TimeSpan.Zero;

        await application.StartAsync().WaitAsync(Limit);
        await pause.Reached.Task.WaitAsync(Limit);

        Assert.False(node.IsStarted);
        Assert.Equal(ServingStatus.Serving, await ProbeAsync(""));
        Assert.Equal(ServingStatus.NotServing, await ProbeAsync("readiness"));
        pause.Released.SetResult();
        await node.WaitForStartAsync().WaitAsync(Limit);
        Assert.False(Directory.Exists(values));
        await application.StopAsync();

        async Task<ServingStatus> ProbeAsync(string service)
        {
            using GrpcChannel channel = GrpcChannel.ForAddress($"http://{endpoint}");
            return (await new Health.HealthClient(channel).CheckAsync(new() { Service = service })).Status;
        }

        IHost Build()
        {
            HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(
                new() { EnvironmentName = Environments.Development });
            builder.Logging.AddProvider(pause);
            builder.Configuration["Node:DataDirectory"] = data.Path;
            builder.Configuration["Node:Transport:Listen"] = $"{endpoint}";
            builder.Services.AddReplicationNode(builder.Configuration.GetSection("Node"))
                .AddKeyValueStore("orders");
            return builder.Build();
        }
    }

    /// <summary>Holds the conversion in its first log event.</summary>
    private sealed class ConversionPause : ILoggerProvider, ILogger
    {
        public TaskCompletionSource Reached { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Released { get; } = new();

        public ILogger CreateLogger(string categoryName) => this;

        public bool IsEnabled(LogLevel logLevel) => true;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter)
        {
            if (eventId.Id == 3700)
            {
                Reached.SetResult();
                Released.Task.Wait(2 * Limit);
            }
        }

        public void Dispose()
        {
        }
    }
}
