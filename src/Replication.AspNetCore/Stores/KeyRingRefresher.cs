using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Replication.Stores;

/// <summary>Makes the framework read the keys again when a link has replaced them with the primary's.</summary>
/// <remarks>It would otherwise use the discarded keys for up to a day, and refuse the primary's cookies. A standby
/// cannot create keys, so this also has a primary create and rotate them, even if it gets no requests. It loads
/// them first if the cluster could not supply them at the start.</remarks>
internal sealed class KeyRingRefresher(
    IOptions<KeyManagementOptions> options, IKeyManager keys, IDataProtectionProvider protection,
    ReplicationNode? node = null) : BackgroundService
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (options.Value.XmlRepository is not KeyRingRepository repository || keys is not ExpiringKeyManager manager)
        {
            return;
        }

        using PeriodicTimer timer = new(Interval);
        while (await timer.WaitForNextTickAsync(stoppingToken).ConfigureAwait(false))
        {
            try
            {
                if (!repository.IsLoaded)
                {
                    if (await repository.CanLoadAsync(stoppingToken).ConfigureAwait(false))
                    {
                        UseKeys();
                    }
                }
                else if (await repository.WasReplacedAsync(stoppingToken).ConfigureAwait(false))
                {
                    // The first caller after an expiry still gets the old keys, and starts the refresh.
                    manager.Expire();
                    UseKeys();
                }
                else if (node is { Role.Peer: not null, AcceptsWrites: true })
                {
                    UseKeys();
                }
            }
            catch (Exception) when (!stoppingToken.IsCancellationRequested)
            {
                // The cached keys stay in use. The framework logs its own failures to read them.
            }
        }
    }

    private void UseKeys() => protection.CreateProtector(nameof(KeyRingRefresher)).Protect([]);
}
