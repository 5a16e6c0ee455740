using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Replication.Stores;

/// <summary>Logs at the start the keys of a type that cannot be injected without one.</summary>
/// <remarks>It is no warning, because the application may already use the keys everywhere.</remarks>
internal sealed class AmbiguityNotice<T>(IServiceCollection services, ILoggerFactory? loggers) : IHostedService
    where T : class
{
    public Task StartAsync(CancellationToken cancellationToken)
    {
        if (NamedServices.Ambiguous<T>(services) is [_, ..] names)
        {
            loggers?.CreateLogger("Replication.Injection")
                .InjectionIsAmbiguous(NamedServices.NameOf(typeof(T)), string.Join(", ", names));
        }

        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
