using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Http;
using Replication.Access;
using Replication.Grpc.Authorization;
using Replication.Grpc.Security;

namespace Replication.Grpc.Dashboard;

/// <summary>What one request may see. Without a caller, there is no policy. Not thread-safe.</summary>
internal sealed class Viewer(Caller? caller)
{
    private const string Operation = "Dashboard";

    private readonly Dictionary<string, bool> _visible = new(StringComparer.Ordinal);

    public string? Name => caller?.Principal.ToString();

    /// <summary>Admits a request as the gRPC API admits a status call.</summary>
    /// <param name="http">The request.</param>
    /// <param name="gate">The server's gate; null if it has no policy.</param>
    /// <param name="trust">The server's authorities; null if it does not use TLS.</param>
    /// <param name="time">The clock.</param>
    public static async ValueTask<Viewer> AdmitAsync(
        HttpContext http, AccessGate? gate, TlsCredentials? trust, TimeProvider time)
    {
        if (gate is null)
        {
            return new(null);
        }

        // The application's web server may accept certificates from authorities that the cluster does not trust.
        X509Certificate2? certificate = http.Connection.ClientCertificate;
        bool isTrusted = certificate is not null && trust is not null && CertificateJudge.Judge(
            certificate, trust.Intermediates, trust.Authorities, CertificateJudge.ClientUse, time.GetUtcNow()) is null;
        return new(await gate.AdmitViewerAsync(http, isTrusted ? certificate : null, Operation).ConfigureAwait(false));
    }

    public bool Sees(string group) =>
        caller is null || (_visible.TryGetValue(group, out bool sees) ? sees : _visible[group] = caller.Sees(group));

    /// <inheritdoc cref="Caller.Inspects"/>
    public bool Inspects(string group, KeyRange keys) => caller?.Inspects(group, keys) != false;

    /// <summary>Tells whether the viewer has <c>admin</c> on all keys of a store.</summary>
    public bool Administers(string store) =>
        caller?.Access.Policy.RightsOf(caller.Principal, store).AllowsAll(AccessRights.Admin, KeyRange.All) != false;
}
