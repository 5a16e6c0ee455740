namespace Replication.Hosting;

/// <summary>The state of a node's encryption at rest.</summary>
/// <param name="KeyId">The only master key that the node needs to start. Backups may need others.</param>
/// <param name="HasPlainText">Whether files from before encryption was turned on may remain.</param>
/// <param name="Problem">Why the node cannot read or rotate its key, or rewrite a file; otherwise null.</param>
public sealed record EncryptionStatus(string KeyId, bool HasPlainText, string? Problem);
