using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Access.Rules;
using Replication.Access.Yaml;

namespace Replication.Access;

/// <summary>Enforces the current policy and audits its decisions. Thread-safe.</summary>
/// <remarks>Pass it to an <see cref="AuthorizedStore"/> or to a federated reader.</remarks>
public sealed class AccessController : IAsyncDisposable
{
    private readonly bool _ownsAudit;
    private volatile AccessPolicy _policy;
    private PolicyFileWatcher? _watcher;

    /// <summary>Enforces a policy until <see cref="Update"/> replaces it.</summary>
    /// <param name="policy">The policy.</param>
    /// <param name="audit">Receives the events, and is not owned. Null discards them.</param>
    public AccessController(AccessPolicy policy, AuditTrail? audit = null)
    {
        _policy = policy ?? throw new ArgumentNullException(nameof(policy));
        (Audit, _ownsAudit) = (audit ?? new(NullLogger.Instance), audit is null);
        RecordLoaded(policy);
    }

    /// <summary>Occurs after the policy was replaced. Handlers must not block or throw.</summary>
    public event EventHandler? Changed;

    /// <summary>Gets the policy in force.</summary>
    public AccessPolicy Policy => _policy;

    /// <summary>Gets the audit trail.</summary>
    public AuditTrail Audit { get; }

    /// <summary>Gets or sets this node's attested region. Writes of keys that it may not store are denied.</summary>
    public string? Region { get; set; }

    /// <summary>Gets or sets what tells, from a store and the allowed regions, why a replica may not store a write.
    /// </summary>
    internal Func<string, string[], string?>? ReplicaProblem { get; set; }

    /// <inheritdoc cref="AccessPolicy.IsOrdinaryGroup"/>
    internal Func<string, bool>? IsOrdinaryGroup { get; set => field = _policy.IsOrdinaryGroup = value; }

    internal string? FileProblem => _watcher?.Problem;

    /// <summary>Enforces a policy file, and applies its changes within about a second.</summary>
    /// <exception cref="YamlFileException">The file is unreadable or invalid. Later errors are audited instead.
    /// </exception>
    public static AccessController Watch(string path, AuditTrail? audit = null, TimeProvider? time = null)
    {
        string text = YamlReader.ReadFile(path);
        AccessController access = new(AccessPolicy.Parse(text, path), audit);
        access._watcher = new(Path.GetFullPath(path), text, access, time ?? TimeProvider.System);
        return access;
    }

    /// <summary>Replaces the policy, for open streams too.</summary>
    public void Update(AccessPolicy policy)
    {
        ArgumentNullException.ThrowIfNull(policy);
        policy.IsOrdinaryGroup ??= IsOrdinaryGroup;
        _policy = policy;
        RecordLoaded(policy);
        Changed?.Invoke(this, EventArgs.Empty);
    }

    /// <summary>Reads the file now. Returns false, and keeps the policy, if there is no valid file.</summary>
    public bool Reload() => _watcher?.Reload() ?? false;

    /// <summary>Requires rights on a key. Pass a value that was read through <see cref="StoreRights.Mask"/>.</summary>
    internal StoreRights DemandKey(
        Principal principal, AccessRights rights, string store, ReadOnlySpan<byte> key, string operation)
    {
        AccessCheck check = new(this, principal, store, operation);
        check.Key(rights, key);
        return check.Rights;
    }

    /// <summary>Requires one of the rights on some key of a range. The caller filters by the result.</summary>
    internal StoreRights DemandAny(
        Principal principal, AccessRights rights, string store, KeyRange range, string operation)
    {
        AccessCheck check = new(this, principal, store, operation);
        check.Filtered(rights, range);
        return check.Rights;
    }

    /// <summary>Requires rights on a whole range, and for reading that nothing is masked. A successful demand for
    /// <see cref="AccessRights.Admin"/> is audited too.</summary>
    internal void DemandAll(Principal principal, AccessRights rights, string store, KeyRange range, string operation)
    {
        if (rights.HasFlag(AccessRights.Write) && store == Audit.LogName && principal is not { IsHost: true })
        {
            throw Deny(principal, store, operation, "only the nodes write the audit log");
        }

        new AccessCheck(this, principal, store, operation).All(rights, range, unmasked: true);
    }

    /// <summary>Requires that a region may store every key of a range.</summary>
    internal void DemandPlacement(Principal principal, string store, KeyRange range, string? region, string operation)
    {
        if (!Policy.AllowsPlacement(store, range, region))
        {
            throw Refuse(principal, store, operation, DisplayText.Of(range), AccessCheck.PlacementProblem(region));
        }
    }

    /// <summary>Accepts the result of <see cref="Principal.Serialize"/> from a listed gateway.</summary>
    /// <exception cref="AccessDeniedException">The sender is not listed, or the identity is malformed.</exception>
    internal Principal AcceptForwarded(Principal gateway, string serialized) => !Policy.IsGateway(gateway)
        ? throw Deny(gateway, "", "Forward", "only a certificate listed under 'gateways' may forward an identity")
        : ForwardedIdentity.Decode(serialized, gateway)
            ?? throw Deny(gateway, "", "Forward", "the forwarded identity is malformed");

    /// <summary>Audits a denial that the caller decided, and returns the exception to throw.</summary>
    internal AccessDeniedException Deny(Principal principal, string store, string operation, string reason) =>
        Refuse(principal, store, operation, null, reason);

    /// <summary>Ends a stream, even an idle one, as soon as a new policy forbids it.</summary>
    /// <param name="open">Opens the stream, which must observe the token.</param>
    /// <param name="demand">Throws <see cref="AccessDeniedException"/>. Runs first and after each policy change.
    /// </param>
    /// <param name="cancellationToken">Ends the stream.</param>
    internal async IAsyncEnumerable<T> GuardStreamAsync<T>(
        Func<CancellationToken, IAsyncEnumerable<T>> open, Action demand,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        using StreamGuard guard = new(this, demand, cancellationToken);
        demand();
        IAsyncEnumerator<T> items = open(guard.Token).GetAsyncEnumerator(guard.Token);
        await using (items.ConfigureAwait(false))
        {
            while (await guard.MoveNextAsync(items).ConfigureAwait(false))
            {
                yield return items.Current;
            }
        }
    }

    /// <summary>Stops watching the file.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_watcher is not null)
        {
            await _watcher.DisposeAsync().ConfigureAwait(false);
        }

        if (_ownsAudit)
        {
            await Audit.DisposeAsync().ConfigureAwait(false);
        }
    }

    internal AccessDeniedException Refuse(
        Principal principal, string store, string operation, string? target, string reason)
    {
        ArgumentNullException.ThrowIfNull(principal);
        store = Policy.StoreOf(store);
        AuditKind kind = principal.IsAuthenticated ? AuditKind.Denied : AuditKind.Unauthenticated;
        Audit.Record(AuditEvent.Of(kind, principal, store, operation, target) with { Detail = reason });
        string where = (target is null ? "" : $" on {target}")
            + (store is "" or AccessPolicy.AllStores ? "" : $" in '{DisplayText.Of(store)}'");
        return new(DisplayText.Of($"Access denied: {operation}{where} by {principal}: {reason.TrimEnd('.')}.", 600))
        {
            IsUnauthenticated = !principal.IsAuthenticated,
        };
    }

    private void RecordLoaded(AccessPolicy policy)
    {
        Audit.Record(new(AuditKind.PolicyLoaded) { Detail = $"{policy.Source} (sha256 {policy.Fingerprint})" });
        foreach (string warning in policy.Warnings)
        {
            Audit.LogPolicyWarning(warning);
        }
    }
}
