using System.Security.Cryptography;
using System.Text;
using Replication.Access.Rules;
using Replication.Primitives;

namespace Replication.Access.Binding;

/// <summary>Binds retry sessions to their principal.</summary>
/// <remarks>The caller gets a random id, and the group knows the session by a hash of that id and the owner. For anyone
/// else, the same id names a session that does not exist. So no write needs a lookup, and a session cannot outlive its
/// binding.</remarks>
internal static class SessionBinding
{
    // Callers' ids lie above the log indexes, and below 2^48, where the client for two clusters adds its tag.
    private const long RandomBits = (1L << 44) - 1;
    private const long MinId = 15L << 44;

    public static async ValueTask<ClientSession> OpenAsync(
        AccessCheck check, StoreRequest.OpenSession request,
        Func<StoreRequest.OpenSession, CancellationToken, ValueTask<ClientSession>> open, CancellationToken token)
    {
        if (!check.Binds)
        {
            return await open(request, token).ConfigureAwait(false);
        }

        long id = MinId | (BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long))) & RandomBits);
        request = request with { BoundId = StoredId(Owners.Require(check, "a session"), id) };
        return new ClientSession(id, (await open(request, token).ConfigureAwait(false)).Timeout);
    }

    public static RequestId Translate(this Principal principal, RequestId request) => request with
    {
        SessionId =
            request.SessionId < MinId ? request.SessionId : StoredId(principal.Owner ?? default, request.SessionId),
        Stamp = request.Stamp is { IsValid: true } stamp
            ? stamp with { Principal = StampOwner(principal) }
            : request.Stamp,
    };

    public static ClientSession Translate(this Principal principal, ClientSession session) =>
        session is { Id: >= MinId } ? new(StoredId(principal.Owner ?? default, session.Id), session.Timeout) : session;

    // A host may have made the first attempt on its own replica, where it has no principal.
    private static long StampOwner(Principal principal) => principal.IsHost || !principal.IsAuthenticated
        ? 0
        : (principal.Owner ?? OwnerId.Of(Encoding.UTF8.GetBytes(principal.Serialize()))).High | 1;

    private static long StoredId(OwnerId owner, long id) => RequestId.MinBoundSession | (owner.Hash(id) >>> 2);
}
