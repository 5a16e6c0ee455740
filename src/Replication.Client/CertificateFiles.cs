using System.Collections.Concurrent;
using Replication.Primitives;

namespace Replication;

/// <summary>The files from which a node or a client loads its TLS certificates, and reloads them after a renewal.
/// </summary>
/// <remarks>Formats are detected from the content. Null or empty means that a setting is not used. On a node,
/// <c>{id}</c> in the path of the certificate, the key or the password stands for the node id.</remarks>
public sealed class CertificateFiles
{
    private readonly ConcurrentDictionary<string, byte[]> _pipes = new(StringComparer.Ordinal);

    /// <summary>Gets or sets the path of the certificate with its intermediates: PEM, DER or PFX (PKCS #12).</summary>
    public string? CertificatePath { get; set; }

    /// <summary>Gets or sets the path of the PEM private key, unless the certificate file contains it.</summary>
    public string? KeyPath { get; set; }

    /// <summary>Gets or sets the password of the PFX file or of the encrypted PKCS #8 key.</summary>
    public string? Password { get; set; }

    /// <summary>Gets or sets the path of a file that contains the password. A final line break is ignored.</summary>
    public string? PasswordPath { get; set; }

    /// <summary>Gets or sets the path of the trusted root certificates: PEM or DER.</summary>
    public string? AuthorityPath { get; set; }

    internal CertificateFiles Copy() => (CertificateFiles)MemberwiseClone();

    /// <summary>Gets a copy whose paths have a node's id in place of <c>{id}</c>. A node that has no id yet (0)
    /// waits with the certificate of the lowest id that has one.</summary>
    internal CertificateFiles ForNode(int id)
    {
        const string Placeholder = "{id}";
        const int MaxSoughtId = 10_000;
        if (id == 0 && CertificatePath?.Contains(Placeholder, StringComparison.Ordinal) == true)
        {
            int lowest = Enumerable.Range(1, MaxSoughtId).FirstOrDefault(n => File.Exists(ForNode(n).CertificatePath));
            return lowest > 0 ? ForNode(lowest) : throw new ArgumentException(
                $"Certificate path '{CertificatePath}' matches no file for an id from 1 to {MaxSoughtId}. Install a "
                + "node certificate there, or set NodeId to an id that has one.");
        }

        CertificateFiles copy = Copy();
        copy.CertificatePath = Fill(CertificatePath);
        copy.KeyPath = Fill(KeyPath);
        copy.PasswordPath = Fill(PasswordPath);
        return copy;

        string? Fill(string? path) => path?.Replace(Placeholder, $"{id}", StringComparison.Ordinal);
    }

    /// <summary>Reads a file. A pipe can be read only once, so its content is remembered.</summary>
    internal byte[] Read(string path)
    {
        if (_pipes.TryGetValue(path, out byte[]? known))
        {
            return known;
        }

        using FileStream file = new(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        byte[] content = BoundedInput.Read(file);
        return file.CanSeek ? content : _pipes[path] = content;
    }
}
