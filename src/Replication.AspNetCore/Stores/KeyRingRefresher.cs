using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.XmlEncryption;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Replication.Stores;

/// <summary>Makes the framework read the keys again when another instance has added or revoked one, or a link has
/// replaced them with the primary's.</summary>
/// <remarks>It would otherwise use its cached keys for up to a day. A standby cannot create keys, so this also has a
/// primary create and rotate them, even if it gets no requests. It loads them first if the cluster could not supply
/// them at the start.</remarks>
internal sealed partial class KeyRingRefresher(
    IOptions<KeyManagementOptions> options, IKeyManager keys, IDataProtectionProvider protection,
    ILoggerFactory loggers) : BackgroundService
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    // The repository cannot tell what the framework has cached, because the application may read the keys too.
    private string? _followed;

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
                if (repository.IsLoaded
                    ? await FollowAsync(repository, manager, stoppingToken).ConfigureAwait(false)
                    : await repository.CanLoadAsync(stoppingToken).ConfigureAwait(false))
                {
                    // The first caller after an expiry still gets the old keys, and starts the reload.
                    protection.CreateProtector(nameof(KeyRingRefresher)).Protect([]);
                }
            }
            catch (Exception) when (!stoppingToken.IsCancellationRequested)
            {
                // The cached keys stay in use. The framework logs its own failures to read them.
            }
        }
    }

    [LoggerMessage(4036, LogLevel.Warning,
        "{Count} Data Protection keys were stored in clear before the application encrypted them, and are still "
        + "valid. Whoever reads them, also in an old backup, can forge cookies. Call IKeyManager.RevokeAllKeys once, "
        + "which signs all users out.")]
    private static partial void KeysInClear(ILogger logger, int count);

    // Returns false while a reload would fail, because the framework would not try another for two minutes.
    private async Task<bool> FollowAsync(
        KeyRingRepository repository, ExpiringKeyManager manager, CancellationToken token)
    {
        string? newest = await repository.ReadNewestAsync(token).ConfigureAwait(false);
        if (newest is not null && newest == _followed)
        {
            return true;
        }

        // This read already makes the cached keys show their revocation.
        IKey[] valid = [.. manager.GetAllKeys().Where(key => !key.IsRevoked)];
        if (!Array.Exists(valid, key => key.ExpirationDate > DateTimeOffset.UtcNow)
            && !(options.Value.AutoGenerateKeys && await repository.IsPrimaryAsync(token).ConfigureAwait(false)))
        {
            return false;
        }

        manager.Expire();
        _followed = newest;
        if (options.Value.XmlEncryptor is not (null or NullXmlEncryptor)
            && valid.Count(key => repository.IsInClear(key.KeyId)) is > 0 and int count)
        {
            KeysInClear(loggers.CreateLogger("Replication.DataProtection"), count);
        }

        return true;
    }
}
