using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Replication.Configuration;
using Replication.Middleware;
using Replication.Settings;
using Replication.Stores;

namespace Replication;

/// <summary>Lets each HTTP client read its own writes, whichever instance serves it.</summary>
public static class ReplicationSessionExtensions
{
    /// <summary>Makes injected stores use the session of the current request. Their reads then default to the Session
    /// level during a request. Also call <see cref="UseReplicationSessions"/>.</summary>
    /// <param name="services">The services.</param>
    /// <param name="configuration">The section with the <see cref="ReplicationSessionOptions"/>, if any.</param>
    /// <param name="configure">Changes the options after they are read.</param>
    public static IServiceCollection AddReplicationSessions(
        this IServiceCollection services, IConfiguration? configuration = null,
        Action<ReplicationSessionOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        services.TryAddSingleton<AmbientSession>();
        services.TryAddSingleton<StoreDecorator>(provider => provider.GetRequiredService<AmbientSession>().Attach);
        if (!JsonSerializer.IsReflectionEnabledByDefault)
        {
            services.ConfigureHttpJsonOptions(
                json => json.SerializerOptions.TypeInfoResolverChain.Add(ProblemJson.Default));
        }

        return services.Configure<ReplicationSessionOptions>(options =>
        {
            if (configuration is not null)
            {
                SessionSettings.All.Read(configuration, options);
            }

            configure?.Invoke(options);
        });
    }

    /// <summary>Adds the middleware that carries session tokens. Put it after the exception handler, and before
    /// anything that uses a store.</summary>
    /// <exception cref="InvalidOperationException"><see cref="AddReplicationSessions"/> was not called.</exception>
    public static IApplicationBuilder UseReplicationSessions(this IApplicationBuilder app)
    {
        ArgumentNullException.ThrowIfNull(app);
        return app.ApplicationServices.GetService<AmbientSession>() is null
            ? throw new InvalidOperationException("Call services.AddReplicationSessions() before building the app.")
            : app.UseMiddleware<SessionMiddleware>();
    }

    /// <summary>Gets the session of a request, to pass its token on or to use it with a store that is not injected.
    /// </summary>
    /// <exception cref="InvalidOperationException">The middleware has not run for this request.</exception>
    public static StoreSession GetStoreSession(this HttpContext context)
    {
        ArgumentNullException.ThrowIfNull(context);
        return context.Features.Get<StoreSession>() ?? throw new InvalidOperationException(
            "The request has no store session. Call app.UseReplicationSessions() earlier in the pipeline.");
    }
}
