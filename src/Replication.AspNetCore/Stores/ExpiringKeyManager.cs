using Microsoft.AspNetCore.DataProtection.KeyManagement;

namespace Replication.Stores;

/// <summary>Adds a way to expire the framework's cached keys, which otherwise follow only this instance's changes.
/// Thread-safe.</summary>
internal sealed class ExpiringKeyManager(XmlKeyManager inner) : IDeletableKeyManager, IDisposable
{
    private readonly Lock _gate = new();
    private CancellationTokenSource? _cached;

    public bool CanDeleteKeys => inner.CanDeleteKeys;

    public CancellationToken GetCacheExpirationToken()
    {
        lock (_gate)
        {
            if (_cached is not { IsCancellationRequested: false })
            {
                _cached?.Dispose();
                _cached = CancellationTokenSource.CreateLinkedTokenSource(inner.GetCacheExpirationToken());
            }

            return _cached.Token;
        }
    }

    public void Expire()
    {
        lock (_gate)
        {
            _cached?.Cancel();
        }
    }

    public IKey CreateNewKey(DateTimeOffset activationDate, DateTimeOffset expirationDate) =>
        inner.CreateNewKey(activationDate, expirationDate);

    public IReadOnlyCollection<IKey> GetAllKeys() => inner.GetAllKeys();

    public void RevokeKey(Guid keyId, string? reason = null) => inner.RevokeKey(keyId, reason);

    public void RevokeAllKeys(DateTimeOffset revocationDate, string? reason = null) =>
        inner.RevokeAllKeys(revocationDate, reason);

    public bool DeleteKeys(Func<IKey, bool> shouldDelete) => inner.DeleteKeys(shouldDelete);

    public void Dispose() => _cached?.Dispose();
}
