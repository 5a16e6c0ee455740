using Microsoft.AspNetCore.DataProtection.AuthenticatedEncryption;
using Microsoft.AspNetCore.DataProtection.AuthenticatedEncryption.ConfigurationModel;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.KeyManagement.Internal;

namespace Replication.Stores;

/// <summary>Adds a way to expire the framework's cached keys, which otherwise follow only this instance's changes.
/// Thread-safe.</summary>
/// <remarks>The framework keeps its cached keys if it cannot reload them, as on a standby whose keys are all revoked.
/// So every key that was handed out also shows the revocations that a later read has found.</remarks>
internal sealed class ExpiringKeyManager(XmlKeyManager inner) : IDeletableKeyManager, IDisposable
{
    private readonly Lock _gate = new();
    private readonly Lock _reading = new();
    private CancellationTokenSource? _cached;
    private volatile HashSet<Guid> _revoked = [];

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

    public IReadOnlyCollection<IKey> GetAllKeys()
    {
        // The result of an earlier read must not replace that of a later one.
        lock (_reading)
        {
            IReadOnlyCollection<IKey> keys = inner.GetAllKeys();
            _revoked = [.. keys.Where(key => key.IsRevoked).Select(key => key.KeyId)];
            return [.. keys.Select(key => new RevocableKey(key, this))];
        }
    }

    public void RevokeKey(Guid keyId, string? reason = null) => inner.RevokeKey(keyId, reason);

    public void RevokeAllKeys(DateTimeOffset revocationDate, string? reason = null) =>
        inner.RevokeAllKeys(revocationDate, reason);

    public bool DeleteKeys(Func<IKey, bool> shouldDelete) => inner.DeleteKeys(shouldDelete);

    public void Dispose() => _cached?.Dispose();

    /// <summary>Gives the framework's resolver its own keys, because it retries the decryption only of those.
    /// </summary>
    public sealed class Resolver(IDefaultKeyResolver resolver) : IDefaultKeyResolver
    {
        public DefaultKeyResolution ResolveDefaultKeyPolicy(DateTimeOffset now, IEnumerable<IKey> allKeys) =>
            resolver.ResolveDefaultKeyPolicy(now, allKeys.Select(key => (key as RevocableKey)?.Inner ?? key));
    }

    private sealed class RevocableKey(IKey key, ExpiringKeyManager manager) : IKey
    {
        public IKey Inner => key;

        public Guid KeyId => key.KeyId;

        public DateTimeOffset CreationDate => key.CreationDate;

        public DateTimeOffset ActivationDate => key.ActivationDate;

        public DateTimeOffset ExpirationDate => key.ExpirationDate;

        public bool IsRevoked => key.IsRevoked || manager._revoked.Contains(key.KeyId);

        public IAuthenticatedEncryptorDescriptor Descriptor => key.Descriptor;

        public IAuthenticatedEncryptor? CreateEncryptor() => key.CreateEncryptor();
    }
}
