using System.Collections.Concurrent;

namespace Replication.Etcd.Authentication;

/// <summary>Decides until when this node accepts the token of a login for new calls. Thread-safe.</summary>
/// <remarks>By default each use extends a token on this node, as with etcd's simple tokens, because some clients never
/// log in again. A configured lifetime is fixed, as with etcd's JWTs.</remarks>
/// <param name="time">The clock.</param>
/// <param name="lifetime">The configured lifetime; null for the default.</param>
/// <param name="isUpgraded">Tells whether the last node of 0.5 is gone. Those issue tokens without an expiry.</param>
internal sealed class TokenExpiry(TimeProvider time, TimeSpan? lifetime, Func<bool> isUpgraded)
{
    public const int MaxExtended = 16_384;

    public static readonly TimeSpan IdleLimit = TimeSpan.FromMinutes(5);

    // A smaller extension is not recorded, so busy clients rarely write, and short-lived ones never.
    private static readonly TimeSpan MinExtension = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<LoginToken, DateTimeOffset> _extended = new();

    /// <summary>Gets the expiry of a token that is issued now; null for none.</summary>
    public DateTimeOffset? OfNewToken(PasswordEntry user)
    {
        if (lifetime is not null || isUpgraded())
        {
            return time.GetUtcNow() + (lifetime ?? IdleLimit);
        }

        // The upgrade may end before the first call.
        _ = TryUse(new(user, null));
        return null;
    }

    /// <summary>Tells whether a token is unexpired, and counts that as a use.</summary>
    public bool TryUse(LoginToken token)
    {
        DateTimeOffset now = time.GetUtcNow();
        if (lifetime is not null)
        {
            return now <= token.Expiry;
        }

        bool isExtended = _extended.TryGetValue(token, out DateTimeOffset end);
        end = isExtended ? end : token.Expiry ?? DateTimeOffset.MinValue;
        if (end < now && (token.Expiry is not null || isUpgraded()))
        {
            return false;
        }

        if (now + IdleLimit - end >= MinExtension && (isExtended || _extended.Count < MaxExtended))
        {
            _extended[token] = now + IdleLimit;
        }

        return true;
    }

    public void ForgetExpired()
    {
        DateTimeOffset now = time.GetUtcNow();
        foreach (KeyValuePair<LoginToken, DateTimeOffset> expired in _extended.Where(each => each.Value < now))
        {
            _extended.TryRemove(expired);
        }
    }
}
