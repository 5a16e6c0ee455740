using Replication.Access;
using Replication.Access.Rules;
using Replication.Grpc.Authorization;
using Replication.Kv;
using Replication.Kv.Shell;
using Replication.Raft.Quorums;
using Replication.Sessions;

namespace Replication.Grpc.Api;

/// <summary>A served store as one caller may use it.</summary>
internal sealed class GuardedStore(IServedStore store, string name, Caller caller) : IServedStore
{
    private readonly AuthorizedStore _authorized = new(store.Inner, caller.Access, caller.Principal);

    public KeyValueLimits Limits => store.Limits;

    public ReadConsistency DefaultConsistency => store.DefaultConsistency;

    public bool MergesKeys => store.MergesKeys;

    public IKeyValueStore Inner => _authorized;

    public IServedStore Unguarded => store;

    public ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken) =>
        _authorized.GetAsync(key, consistency, cancellationToken);

    public ValueTask<IReadOnlyList<KeyValueReadResult>> MultiGetPageAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> keys, long maxBytes, ReadConsistency consistency,
        CancellationToken cancellationToken)
    {
        AccessCheck check = new(caller.Access, caller.Principal, name, "Get");
        StoreRights rights = check.Rights;
        bool mayDeny = keys.Count > 1 && !rights.AllowsAll(AccessRights.Read, KeyRange.All);
        for (int i = 0; i < keys.Count; i++)
        {
            if (mayDeny && !rights.Allows(AccessRights.Read, keys[i].Span))
            {
                // Not audited: the pipeline now runs each get alone.
                throw new AccessDeniedException("A key of a shared read is denied.");
            }

            check.Key(AccessRights.Read, keys[i].Span);
        }

        var pending = store.MultiGetPageAsync(keys, maxBytes, consistency, cancellationToken);
        return rights.IsMasked(KeyRange.All) ? MaskAsync(pending, keys, rights) : pending;
    }

    public KeyValueStore? OpenUnfiltered(KeyRange range)
    {
        // A filtered read is audited where it runs.
        if (!caller.Access.Policy.RightsOf(caller.Principal, _authorized.Name).ShowsAll(range))
        {
            return null;
        }

        StoreRights rights =
            caller.Access.DemandAny(caller.Principal, AccessRights.Read, _authorized.Name, range, "Scan");
        return rights.ShowsAll(range) ? store.OpenUnfiltered(range) : null;
    }

    public ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency,
        CancellationToken cancellationToken) =>
        _authorized.ScanPageAsync(from, to, limit, consistency, cancellationToken);

    public ValueTask<KeyValueWriteResult> WriteAsync(
        KeyValueBatch batch, RequestId request, CopyRule? acknowledgement, CancellationToken cancellationToken) =>
        acknowledgement is null
            ? _authorized.TryWriteAsync(batch, request, cancellationToken)
            : _authorized.TryCommitBatchAsync(
                batch, new() { Request = request, Durability = new(acknowledgement) }, cancellationToken);

    public PutFrame? OpenFrame(int capacity, int capacityBytes)
    {
        PutFrame? frame = store.OpenFrame(capacity, capacityBytes);
        frame?.Authorize = _authorized.AuthorizePut;
        return frame;
    }

    public ValueTask<ClientSession> OpenSessionAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        _authorized.OpenSessionAsync(timeout, cancellationToken);

    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken) =>
        _authorized.CloseSessionAsync(session, cancellationToken);

    private static async ValueTask<IReadOnlyList<KeyValueReadResult>> MaskAsync(
        ValueTask<IReadOnlyList<KeyValueReadResult>> pending, IReadOnlyList<ReadOnlyMemory<byte>> keys,
        StoreRights rights) =>
    [
        .. (await pending.ConfigureAwait(false))
            .Select((read, i) => read.Found ? read with { Value = rights.Mask(keys[i].Span, read.Value) } : read),
    ];
}
