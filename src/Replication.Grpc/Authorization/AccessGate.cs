using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Replication.Access;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authentication;

namespace Replication.Grpc.Authorization;

/// <summary>Owns the policy, token keys and audit trail of a server, and admits its calls. Thread-safe.</summary>
internal sealed class AccessGate : IAsyncDisposable
{
    private readonly SigningKeys? _keys;
    private readonly Authenticator _authenticator;
    private readonly RouteRules _rules;
    private readonly TimeProvider _time;
    private readonly bool _hasFile;
    private readonly ILogger _logger;
    private AccessPolicy? _checked;

    /// <exception cref="ArgumentException">The policy or the token keys cannot be used.</exception>
    public AccessGate(AccessOptions options, string server, RouteRules rules, ILoggerFactory loggers, TimeProvider time)
    {
        (_rules, _time, _hasFile) = (rules, time, options.PolicyFile is not null);
        _logger = loggers.CreateLogger("Replication.Grpc");
        _keys = options.AcceptsTokens ? new(options, time, _logger) : null;
        AuditTrail audit = new(loggers.CreateLogger("Replication.Audit"), server, time);
        try
        {
            Access = options.PolicyFile is { } path
                ? AccessController.Watch(path, audit, time)
                : new(AccessPolicy.Parse(options.PolicyText!, nameof(options.PolicyText)), audit);
        }
        catch (YamlFileException e)
        {
            _ = audit.DisposeAsync().AsTask();
            throw new ArgumentException($"The access policy is invalid. {e.Message}", e);
        }

        _authenticator = new(Access, _keys, options.TokenAudience, time);
        _keys?.Start();
    }

    public AccessController Access { get; }

    public Authenticator Authenticator => _authenticator;

    public string? KeyFileProblem => _keys?.FileProblem;

    /// <summary>Gets the identity on whose behalf a gateway sent a request; empty for none.</summary>
    public static string IdentityIn(object? request) => request switch
    {
        GetRequest get => get.OnBehalfOf,
        ScanRequest scan => scan.OnBehalfOf,
        RangeRequest range => range.OnBehalfOf,
        _ => "",
    };

    /// <summary>Takes the server's region from its certificate.</summary>
    public void SetCertificate(X509Certificate2? own) =>
        Access.Region = own is null ? null : Principal.FromCertificate(own).Region;

    /// <summary>Authenticates a call and applies the rule of its route.</summary>
    /// <returns>What checks the call again while it runs; null if it needs no such check.</returns>
    /// <exception cref="AccessDeniedException">The policy does not allow the call.</exception>
    /// <exception cref="RpcException">The credentials are missing or invalid.</exception>
    public async ValueTask<CallGuard?> AdmitAsync(
        ServerCallContext context, object? request, bool isStream, Func<ServerCallContext, CancellationToken> tokenOf)
    {
        string route = context.Method;
        if (RouteRules.IsPublic(route))
        {
            return null;
        }

        Caller caller = await _authenticator.AuthenticateAsync(context, tokenOf).ConfigureAwait(false);
        caller = caller.OnBehalfOf(IdentityIn(request));
        RouteRules.Rule rule = _rules.Find(route)
            ?? throw Access.Deny(caller.Principal, AccessPolicy.AllStores, route, "The route has no access rule.");
        HttpContext http = context.GetHttpContext();
        RouteCall call = new(caller, http.Connection.ClientCertificate, rule.Operation);
        AccessPolicy policy = Access.Policy;
        WarnOfUnknownStores(policy);
        rule.Demand(call, request);
        http.Features.Set(caller);
        if (isStream ? RouteRules.IsPipeline(route) : request is not LogReadRequest { WaitMs: > 0 })
        {
            return null;
        }

        // The keys that a link copies are certain only once its handler has caught up.
        CallGuard guard = new(call, rule, request, request is LinkRequest ? null : policy, _time);
        http.Features.Set(guard);
        http.Response.RegisterForDispose(guard);
        return guard;
    }

    /// <summary>Admits a plain HTTP request for status, which needs some right in some group.</summary>
    /// <inheritdoc cref="AdmitAsync" path="/exception"/>
    public async ValueTask<Caller> AdmitViewerAsync(HttpContext http, X509Certificate2? verified, string operation)
    {
        Caller caller =
            await _authenticator.VerifyAsync(http, verified, operation, http.RequestAborted).ConfigureAwait(false);
        if (_rules.Groups?.Any(caller.Sees) != true)
        {
            caller.RequireVisible(AccessPolicy.AllStores, operation);
        }

        return caller;
    }

    /// <summary>Reads the policy file and the token keys now. Returns false if either is invalid.</summary>
    public async Task<bool> ReloadAsync() =>
        (!_hasFile || await Task.Run(Access.Reload).ConfigureAwait(false))
        & (_keys is null || await _keys.ReloadAsync().ConfigureAwait(false));

    public async ValueTask DisposeAsync()
    {
        await (_keys?.DisposeAsync().AsTask() ?? Task.CompletedTask).ConfigureAwait(false);
        await Access.DisposeAsync().ConfigureAwait(false);
        await Access.Audit.DisposeAsync().ConfigureAwait(false);
    }

    // A misspelled name disables a denial. The groups are known only once the server has started.
    private void WarnOfUnknownStores(AccessPolicy policy)
    {
        if (policy != _checked && _rules.Groups is { } groups && Interlocked.Exchange(ref _checked, policy) != policy)
        {
            foreach (string store in policy.NamedStores.Except(groups))
            {
                _logger.PolicyStoreUnknown(store);
            }
        }
    }
}
