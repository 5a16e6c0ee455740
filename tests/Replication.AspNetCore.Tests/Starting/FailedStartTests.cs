using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Replication.AspNetCore.Tests.Starting;

public sealed class FailedStartTests : Applications
{
    [Fact]
    public async Task Work_that_outlives_a_failed_start_adds_no_error()
    {
        IHost app = Build("", (services, _) => services
            .AddSingleton<SlowWork>().AddHostedService(provider => provider.GetRequiredService<SlowWork>())
            .AddHostedService<Failing>());
        SlowWork work = app.Services.GetRequiredService<SlowWork>();

        await Assert.ThrowsAsync<IOException>(() => app.RunAsync());
        work.Resume.SetResult();

        await work.ExecuteTask!.WaitAsync(Patience);
        Assert.False(work.HasResolved);
    }

    private sealed class SlowWork(IServiceProvider services) : HostedWork(services)
    {
        public TaskCompletionSource Begun { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Resume { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool HasResolved { get; private set; }

        protected override async Task WorkAsync(CancellationToken stop)
        {
            Begun.SetResult();
            await Resume.Task;
            HasResolved = Services.GetService<SlowWork>() is not null;
        }
    }

    private sealed class Failing(SlowWork work) : IHostedService
    {
        public async Task StartAsync(CancellationToken cancellationToken)
        {
            await work.Begun.Task;
            throw new IOException("The port is in use.");
        }

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
