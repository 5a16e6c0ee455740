using System.Collections.Concurrent;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Replication.Stores;

namespace Replication.AspNetCore.Tests.Kinds;

/// <summary>One instance of a web service at a site.</summary>
internal sealed class Service : IAsyncDisposable
{
    private WebApplication? _app;
    private bool _isDisposed;

    public Service(Site site, string id, string[] settings)
    {
        (Site, Id) = (site, id);
        Builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        Settings = new ConfigurationBuilder().AddCommandLine(settings).Build();
        Builder.Logging.AddProvider(Log);
        Services.AddSingleton(Seen).AddRouting();
    }

    public Site Site { get; }

    /// <summary>Gets what keeps this service's data apart from that of the other services at the site.</summary>
    public string Id { get; }

    /// <summary>Gets whether it is a second instance in the site's own cluster. It then hosts no work, which it might
    /// take from the instance under test.</summary>
    public bool IsBystander { get; init; }

    public IConfiguration Settings { get; }

    public WebApplicationBuilder Builder { get; } = WebApplication.CreateEmptyBuilder(new());

    public IServiceCollection Services => Builder.Services;

    public Action<WebApplication> Routes { get; set; } = _ => { };

    public WebApplication App => _app!;

    public LoggedEvents Log { get; } = new();

    /// <summary>Gets what its jobs and consumers have done.</summary>
    public ConcurrentQueue<string> Seen { get; } = [];

    public PartitionedStore Shop =>
        App.Services.GetKeyedService<PartitionedStore>("shop") ?? PartitionedStore.Of(Get<IKeyValueStore>("shop"));

    public T Get<T>(string? key = null)
        where T : notnull => App.Services.GetRequiredKeyedService<T>(key);

    public PartitionedLog LogOf(string name) =>
        App.Services.GetKeyedService<PartitionedLog>(name) ?? PartitionedLog.Of(Get<IReplicatedLog>(name));

    public Task SeenAsync(string what) => UntilAsync(() => Seen.Contains(what), () => string.Join(", ", Seen), what);

    public Task StartAsync()
    {
        Routes(_app = Builder.Build());
        App.Services.GetService<StartCheckService>()?.StartWait = Patience;
        return App.StartAsync();
    }

    public async ValueTask DisposeAsync()
    {
        if (!Interlocked.Exchange(ref _isDisposed, true) && _app is not null)
        {
            if (_app.Lifetime.ApplicationStarted.IsCancellationRequested)
            {
                await _app.StopAsync();
            }

            await _app.DisposeAsync();
            Log.Dispose();
        }
    }
}
