using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Replication.Stores;

/// <summary>Warns at the start that injecting a type without a key will fail.</summary>
internal sealed class AmbiguityWarning<T>(IServiceCollection services, ILoggerFactory? loggers) : IHostedService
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
