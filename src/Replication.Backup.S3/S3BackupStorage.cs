using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Amazon;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;
using Amazon.SecurityToken;
using Amazon.SSO;
using Amazon.SSOOIDC;
using Replication.Primitives;

namespace Replication.Backup.S3;

/// <summary>Keeps backups under a prefix of an existing bucket. Thread-safe.</summary>
/// <remarks>It never deletes an object version. With versioning, only a lifecycle rule frees space.</remarks>
public sealed class S3BackupStorage : IBackupStorage, IVersionedStorage, IDisposable
{
    private const string Scheme = "s3://";
    private const string UploadIdHeader = "x-amz-meta-upload-id";
    private const int MaxRetries = 3;
    private static readonly RetrySchedule Retries = new(TimeSpan.FromMilliseconds(500), TimeSpan.FromSeconds(8));
    private static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromMinutes(4);

    private readonly AmazonS3Client _client;
    private readonly string _bucket;
    private readonly string _prefix;
    private readonly bool _isSingleWriter;
    private readonly bool _sendsMd5;
    private volatile bool _hasLeftDeleteMarker;

    /// <summary>Creates the storage for a location such as <c>s3://bucket/prefix</c>.</summary>
    /// <exception cref="ArgumentException">The location or the options are invalid or incomplete.</exception>
    public S3BackupStorage(string location, S3BackupOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(location);
        if (!location.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase)
            || location[Scheme.Length..].Split('/') is not [{ Length: > 0 } bucket, .. var folders]
            || Array.Exists(folders, folder => folder is "." or ".."))
        {
            throw new ArgumentException($"The location is '{location}'; s3://BUCKET/PREFIX is expected.");
        }

        _bucket = bucket;
        _isSingleWriter = options is { SingleWriter: true };

        // Object Lock needs a checksum. Amazon S3 gets the SDK's, and every compatible service knows Content-MD5.
        _sendsMd5 = options is { Endpoint: not null };
        _prefix = string.Concat(folders.Where(folder => folder.Length > 0).Select(folder => folder + "/"));
        try
        {
            _client = Connect(options ?? new());
        }
        catch (AmazonClientException error)
        {
            throw new ArgumentException($"Cannot use '{location}'. Check the region and endpoint. {error.Message}");
        }
    }

    bool IVersionedStorage.HasLeftDeleteMarker => _hasLeftDeleteMarker;

    /// <inheritdoc/>
    public async Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken = default)
    {
        List<string> names = [];
        ListObjectsV2Request request = new() { BucketName = _bucket, Prefix = _prefix, Delimiter = "/" };
        ListObjectsV2Response page;
        do
        {
            page = await CallAsync("list", "", token => _client.ListObjectsV2Async(request, token), cancellationToken)
                .ConfigureAwait(false);
            names.AddRange(page.S3Objects?.Select(item => item.Key[_prefix.Length..]) ?? []);
            request.ContinuationToken = page.NextContinuationToken;
        }
        while (page.IsTruncated == true);

        return names;
    }

    /// <inheritdoc/>
    public Task<byte[]?> ReadAsync(string name, CancellationToken cancellationToken = default) =>
        CallAsync("read", name, async token =>
        {
            try
            {
                using GetObjectResponse response =
                    await _client.GetObjectAsync(_bucket, _prefix + name, token).ConfigureAwait(false);
                byte[] content = BoundedInput.BufferFor(response.ContentLength);
                await response.ResponseStream.ReadExactlyAsync(content, token).ConfigureAwait(false);
                return content;
            }
            catch (AmazonS3Exception error) when (error.ErrorCode == "NoSuchKey")
            {
                return null;
            }
        }, cancellationToken);

    /// <inheritdoc/>
    public async Task CreateAsync(
        string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        ArraySegment<byte> bytes = MemoryMarshal.TryGetArray(content, out var array) ? array : content.ToArray();

        // Equal content would not prove who created an object: two backups of an idle store can have the same bytes.
        string upload = Guid.NewGuid().ToString("N");
        await RequireUploadAsync(name, expected: null, cancellationToken).ConfigureAwait(false);
        try
        {
            await CallAsync("create", name, token => _client.PutObjectAsync(NewRequest(), token), cancellationToken)
                .ConfigureAwait(false);
        }
        catch (Exception error) when (error is BackupException or OperationCanceledException)
        {
            // Only the reply may have been lost. The SDK's retry is then refused because of this call's own object.
            if (!await IsStoredAsync(name, upload).ConfigureAwait(false))
            {
                if (!_isSingleWriter && error.InnerException is AmazonS3Exception { ErrorCode: "NotImplemented" }
                    or AmazonS3Exception { StatusCode: HttpStatusCode.NotImplemented })
                {
                    throw new BackupException(
                        BackupError.Unavailable,
                        $"{error.Message} If the service lacks conditional writes, use --s3-single-writer, "
                        + "--backup-s3-single-writer true or S3BackupOptions.SingleWriter.",
                        error.InnerException);
                }

                throw;
            }
        }

        // Not cancellable, because the caller must learn whether the file is its own.
        await RequireUploadAsync(name, upload, CancellationToken.None).ConfigureAwait(false);

        PutObjectRequest NewRequest() => new()
        {
            BucketName = _bucket,
            Key = _prefix + name,
            InputStream = new MemoryStream(bytes.Array!, bytes.Offset, bytes.Count, writable: false),
            IfNoneMatch = _isSingleWriter ? null : "*",
            MD5Digest = _sendsMd5 ? Md5Of(bytes) : null,
            Metadata = { [UploadIdHeader] = upload },

            // The signature then covers the whole body, which more compatible services accept than signed chunks.
            UseChunkEncoding = false,
        };
    }

    /// <inheritdoc/>
    public async Task DeleteAsync(string name, CancellationToken cancellationToken = default)
    {
        DeleteObjectResponse response = await CallAsync(
            "delete", name, token => _client.DeleteObjectAsync(_bucket, _prefix + name, token), cancellationToken)
            .ConfigureAwait(false);
        if (response.DeleteMarker == "true")
        {
            _hasLeftDeleteMarker = true;
        }
    }

    async Task<bool> IVersionedStorage.HasDeleteMarkerAsync(string prefix, CancellationToken cancellationToken)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        end.CancelAfter(CheckTimeout);
        ListVersionsRequest request = new() { BucketName = _bucket, Prefix = _prefix + prefix, Delimiter = "/" };
        try
        {
            // One page is enough, because each deleted name begins with its marker.
            ListVersionsResponse page =
                await CallAsync("list", "", token => _client.ListVersionsAsync(request, token), end.Token)
                    .ConfigureAwait(false);
            return page.Versions?.Exists(version => version.IsDeleteMarker == true) == true;
        }
        catch (Exception error) when (error is BackupException or OperationCanceledException)
        {
            // The call needs a permission of its own, and not every compatible service has it.
            cancellationToken.ThrowIfCancellationRequested();
            return false;
        }
    }

    /// <summary>Closes the connections.</summary>
    public void Dispose() => _client.Dispose();

    /// <summary>Returns the location.</summary>
    public override string ToString() => $"{Scheme}{_bucket}/{_prefix}";

    // The SDK creates these by name for role, web identity and SSO credentials, so trimming must keep them. Its
    // alternative, a registered client, would affect the whole process and ignore a role's source credentials.
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSecurityTokenServiceClient))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSecurityTokenServiceConfig))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSSOClient))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSSOConfig))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSSOOIDCClient))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSSOOIDCConfig))]
    private static AmazonS3Client Connect(S3BackupOptions options)
    {
        // Backups have their own checksums, and not every compatible service knows the SDK's.
        AmazonS3Config config = new() { ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED };
        if (options.Endpoint is { } endpoint)
        {
            config.ServiceURL = endpoint is { IsAbsoluteUri: true, Scheme: "http" or "https" } ? endpoint.AbsoluteUri
                : throw new ArgumentException($"The S3 endpoint is '{endpoint}'; an http or https URL is expected.");
            (config.ForcePathStyle, config.AuthenticationRegion) = (true, options.Region ?? "us-east-1");
            config.RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED;
        }
        else if (options.Region is { } region)
        {
            config.RegionEndpoint = RegionEndpoint.GetBySystemName(region);
        }

        return (options.AccessKeyId, options.SecretAccessKey) switch
        {
            (null, null) => new(config),
            ({ Length: > 0 } id, { Length: > 0 } secret) => new(id, secret, config),
            _ => throw new ArgumentException("Set both AccessKeyId and SecretAccessKey, or neither."),
        };
    }

    // The SDK retries neither a response that breaks off nor a conditional write that meets another request.
    private static async Task<T> RetryAsync<T>(Func<CancellationToken, Task<T>> call, CancellationToken token)
    {
        for (int retries = 0; ; retries++)
        {
            try
            {
                return await call(token).ConfigureAwait(false);
            }
            catch (Exception error) when (retries < MaxRetries
                && error is IOException or AmazonS3Exception { StatusCode: HttpStatusCode.Conflict })
            {
                await Task.Delay(Retries.DelayOf(retries), token).ConfigureAwait(false);
            }
        }
    }

    [SuppressMessage("Security", "CA5351", Justification = "The S3 protocol prescribes it as a transfer checksum.")]
    private static string? Md5Of(ReadOnlySpan<byte> content)
    {
        try
        {
            return Convert.ToBase64String(MD5.HashData(content));
        }
        catch (CryptographicException)
        {
            // A system in FIPS mode may refuse MD5. Only a locked bucket needs it.
            return null;
        }
    }

    // Without conditional writes, a look before and after the upload notices most other writers.
    private async Task RequireUploadAsync(string name, string? expected, CancellationToken token)
    {
        if (_isSingleWriter && await ReadUploadIdAsync(name, token).ConfigureAwait(false) is { } found
            && found != expected)
        {
            throw new BackupException(
                BackupError.Unavailable,
                $"Cannot create '{this}{name}': The file already exists. In single-writer mode, take one backup at a "
                + "time.");
        }
    }

    private Task<string?> ReadUploadIdAsync(string name, CancellationToken cancellationToken) =>
        CallAsync<string?>("read", name, async token =>
        {
            try
            {
                GetObjectMetadataResponse found =
                    await _client.GetObjectMetadataAsync(_bucket, _prefix + name, token).ConfigureAwait(false);
                return found.Metadata[UploadIdHeader] ?? "";
            }
            catch (AmazonS3Exception error) when (error.StatusCode == HttpStatusCode.NotFound)
            {
                return null;
            }
        }, cancellationToken);

    // Also runs after a cancellation, so that the caller knows which files to remove.
    private async Task<bool> IsStoredAsync(string name, string upload)
    {
        using CancellationTokenSource timeout = new(CheckTimeout);
        try
        {
            return await ReadUploadIdAsync(name, timeout.Token).ConfigureAwait(false) == upload;
        }
        catch (Exception error) when (error is BackupException or OperationCanceledException)
        {
            return false;
        }
    }

    private async Task<T> CallAsync<T>(
        string verb, string name, Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        end.CancelAfter(RequestTimeout);
        try
        {
            return await RetryAsync(call, end.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is not (OutOfMemoryException or ObjectDisposedException))
        {
            // The SDK looks up credentials within the call, and its providers share no exception type.
            cancellationToken.ThrowIfCancellationRequested();
            string cause = error.GetBaseException().Message;
            bool isArchived = error is AmazonS3Exception { ErrorCode: "InvalidObjectState" };
            string reason = end.IsCancellationRequested ? $"No response within {RequestTimeout}."
                : error is AmazonS3Exception { ErrorCode: "PreconditionFailed" } ? "The file already exists."
                : isArchived ? "It is in an archive storage class, from which S3 must first restore it."
                : error.Message.Contains(cause, StringComparison.Ordinal)
                    ? error.Message
                    : $"{error.Message} {cause}";
            throw new BackupException(BackupError.Unavailable, $"Cannot {verb} '{this}{name}': {reason}", error)
            {
                IsRefusal = isArchived,
            };
        }
    }
}
