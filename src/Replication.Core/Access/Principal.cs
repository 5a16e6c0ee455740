using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Replication.Primitives;

namespace Replication.Access;

/// <summary>A caller whose credentials have been verified. Immutable and thread-safe.</summary>
/// <remarks>An instance caches its rights, so keep one for each connection or token.</remarks>
public sealed class Principal
{
    private const string RegionSuffix = ".region.replication.invalid";
    private const string CommonNameOid = "2.5.4.3";
    private const string AlternativeNamesOid = "2.5.29.17";
    private const int EmailTag = 1;
    private const int DnsTag = 2;
    private const int UriTag = 6;

    private string? _serialized;

    // Boxed, so that it is published atomically.
    private object? _owner;

    /// <summary>Gets a caller without credentials. It has no rights under any policy.</summary>
    public static Principal Anonymous { get; } = new();

    /// <summary>Gets the names in the client certificate.</summary>
    public IReadOnlyList<string> CertificateNames { get; init => field = [.. value]; } = [];

    /// <summary>Gets the token's subject.</summary>
    public string? Subject { get; init; }

    /// <summary>Gets the token's issuer.</summary>
    public string? Issuer { get; init; }

    /// <summary>Gets the token's claims. A claim with several values appears once for each.</summary>
    public IReadOnlyList<KeyValuePair<string, string>> Claims { get; init => field = [.. value]; } = [];

    /// <summary>Gets the attested region; null if unknown, which satisfies no residency rule.</summary>
    public string? Region { get; init; }

    /// <summary>Gets the gateway that forwarded this identity; null for a direct caller.</summary>
    public Principal? Gateway { get; init; }

    /// <summary>Gets the node that forwarded the call. Egress rules apply to its region too.</summary>
    internal Principal? Relay { get; private set; }

    /// <summary>Gets whether the caller is code in another node's process, which only residency rules restrict.
    /// </summary>
    internal bool IsHost { get; private set; }

    /// <summary>Gets whether there is a certificate name, a subject or a claim.</summary>
    public bool IsAuthenticated => CertificateNames.Count > 0 || !string.IsNullOrEmpty(Subject) || Claims.Count > 0;

    /// <summary>Gets or sets the rights under the policy that evaluated this principal last.</summary>
    internal object? Profile { get; set; }

    /// <summary>Gets a hash of the token's issuer and subject, or else of the certificate's names, if any.</summary>
    internal OwnerId? Owner => (OwnerId?)(_owner ??= OwnerOf(this));

    /// <summary>Gets the DNS name with which a certificate attests a region.</summary>
    public static string RegionName(string region) => region + RegionSuffix;

    /// <summary>Reads the common name, the alternative names and the region of a certificate.</summary>
    /// <param name="certificate">A certificate whose chain the caller has verified.</param>
    /// <returns>The principal; anonymous if the names are malformed. Several regions count as none.</returns>
    public static Principal FromCertificate(X509Certificate2 certificate)
    {
        ArgumentNullException.ThrowIfNull(certificate);
        try
        {
            ILookup<bool, string> byIsRegion = AlternativeNames(certificate).Distinct().ToLookup(
                name => name.Tag == DnsTag && name.Text.EndsWith(RegionSuffix, StringComparison.OrdinalIgnoreCase),
                name => name.Text);

            // A common name is free text, and must not pass for the URI of a node or an operator.
            IEnumerable<string> common = certificate.SubjectName.EnumerateRelativeDistinguishedNames()
                .Where(part => !part.HasMultipleElements && part.GetSingleElementType().Value == CommonNameOid)
                .Select(part => part.GetSingleElementValue() ?? "").Where(name => name.Length > 0 && !IsUri(name));
            return new()
            {
                CertificateNames = [.. common.Union(byIsRegion[false])],
                Region = byIsRegion[true].ToArray() is [string only] ? only[..^RegionSuffix.Length] : null,
            };
        }
        catch (Exception e) when (e is AsnContentException or CryptographicException)
        {
            return Anonymous;
        }
    }

    /// <summary>Encodes the identity as ASCII text for <c>AccessController.AcceptForwarded</c>.</summary>
    internal string Serialize() => _serialized ??= ForwardedIdentity.Encode(this);

    /// <summary>Names the caller for messages and audit events.</summary>
    public override string ToString() => this switch
    {
        { Subject.Length: > 0 } => $"subject:{Subject}",
        { CertificateNames: [string name, ..] } => $"certificate:{CertificateNames.FirstOrDefault(IsNode, name)}",
        _ => IsAuthenticated ? "token" : "anonymous",
    } + (Gateway is null ? "" : $" via {Gateway}");

    internal Principal RelayedBy(Principal node, bool isHost)
    {
        var copy = (Principal)MemberwiseClone();
        (copy.Relay, copy.IsHost, copy.Profile) = (node, isHost, null);
        return copy;
    }

    /// <summary>Matches a certificate name, or its beginning if the pattern ends with <c>*</c>.</summary>
    internal bool HasName(string pattern)
    {
        StringComparison comparison = IsUri(pattern) ? StringComparison.Ordinal : StringComparison.OrdinalIgnoreCase;
        return CertificateNames.Any(name =>
            pattern is [.. var start, '*'] ? name.StartsWith(start, comparison) : name.Equals(pattern, comparison));
    }

    // The common names of nodes repeat across clusters.
    private static bool IsNode(string name) =>
        name.StartsWith("replication://", StringComparison.Ordinal) && name.Split('/') is [.., "node", _];

    private static bool IsUri(string name) => name.Contains("://", StringComparison.Ordinal);

    private static IEnumerable<(int Tag, string Text)> AlternativeNames(X509Certificate2 certificate)
    {
        if (certificate.Extensions[AlternativeNamesOid] is not { } extension)
        {
            yield break;
        }

        AsnReader names = new AsnReader(extension.RawData, AsnEncodingRules.DER).ReadSequence();
        while (names.HasData)
        {
            if (names.PeekTag() is not { TagValue: EmailTag or DnsTag or UriTag } tag)
            {
                names.ReadEncodedValue();
                continue;
            }

            string name = names.ReadCharacterString(
                UniversalTagNumber.IA5String, new Asn1Tag(TagClass.ContextSpecific, tag.TagValue));
            if (tag.TagValue == UriTag || !IsUri(name))
            {
                yield return (tag.TagValue, name);
            }
        }
    }

    private static OwnerId? OwnerOf(Principal principal) => principal switch
    {
        { Subject: { Length: > 0 } subject } => Hash(["token", principal.Issuer ?? "", subject]),
        { CertificateNames: [_, ..] names } => Hash(["certificate", .. names.Order(StringComparer.Ordinal)]),
        _ => null,
    };

    private static OwnerId Hash(string[] parts) =>
        OwnerId.Of(Encoding.UTF8.GetBytes(string.Concat(parts.Select(part => $"{part.Length}:{part}"))));
}
