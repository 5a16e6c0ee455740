namespace Replication.Backup.S3;

/// <summary>How to reach S3. The AWS SDK looks up a region and credentials that are not set here.</summary>
public sealed class S3BackupOptions
{
    /// <summary>Gets or sets the URL of an S3-compatible service, which is then addressed in path style.</summary>
    public Uri? Endpoint { get; set; }

    /// <summary>Gets or sets the region. With an <see cref="Endpoint"/>, the default is <c>us-east-1</c>.</summary>
    public string? Region { get; set; }

    /// <summary>Gets or sets the access key id. It needs <see cref="SecretAccessKey"/>.</summary>
    public string? AccessKeyId { get; set; }

    /// <summary>Gets or sets the secret access key.</summary>
    public string? SecretAccessKey { get; set; }

    /// <summary>Gets or sets whether to upload without <c>If-None-Match</c>, for a service that lacks conditional
    /// writes. Only one backup may then be written to the location at a time. The default is false.</summary>
    public bool SingleWriter { get; set; }
}
