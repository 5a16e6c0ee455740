using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace Replication.Grpc.Security;

/// <summary>Closes a client's connection when its certificate expires. Only a new one can present the renewal.
/// </summary>
internal static class CertificateExpiry
{
    // New calls move to another connection this long before the expiry. Open ones may end this long after it.
    private static readonly TimeSpan Margin = TimeSpan.FromSeconds(5);

    // Timers do not follow changes of the wall clock.
    private static readonly TimeSpan MaxDelay = TimeSpan.FromSeconds(30);

    /// <summary>The connection middleware that goes after TLS.</summary>
    public static ConnectionDelegate Enforce(ConnectionDelegate next, TimeProvider time) => connection =>
        connection.Features.Get<ITlsConnectionFeature>()?.ClientCertificate is { } certificate
            ? ServeAsync(connection, next, certificate.NotAfter.ToUniversalTime(), time)
            : next(connection);

    private static async Task ServeAsync(
        ConnectionContext connection, ConnectionDelegate next, DateTimeOffset expiry, TimeProvider time)
    {
        using CancellationTokenSource ended = new();
        Task closing = CloseAsync(connection, expiry, time, ended.Token);
        try
        {
            await next(connection).ConfigureAwait(false);
        }
        finally
        {
            await ended.CancelAsync().ConfigureAwait(false);
            await closing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static async Task CloseAsync(
        ConnectionContext connection, DateTimeOffset expiry, TimeProvider time, CancellationToken ended)
    {
        var lifetime = connection.Features.GetRequiredFeature<IConnectionLifetimeNotificationFeature>();

        // A client that returns with the same certificate may use it to its end.
        DateTimeOffset due = time.GetUtcNow() < expiry - Margin ? expiry - Margin : expiry;
        while (due - time.GetUtcNow() is { Ticks: > 0 } left)
        {
            TimeSpan delay = left < MaxDelay ? left + TimeSpan.FromMilliseconds(1) : MaxDelay;
            await Task.Delay(delay, time, ended).ConfigureAwait(false);
        }

        lifetime.RequestClose();
        await Task.Delay(expiry - due + Margin, time, ended).ConfigureAwait(false);
        connection.Abort(new("The client's certificate has expired."));
    }
}
