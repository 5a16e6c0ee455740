namespace Replication.Backup;

/// <summary>A storage that may only hide the files that it deletes, as an S3 bucket with versioning does.</summary>
internal interface IVersionedStorage : IBackupStorage
{
    /// <summary>Gets whether a deletion through this object has left a delete marker.</summary>
    bool HasLeftDeleteMarker { get; }

    /// <summary>Tells whether a name with a prefix has a delete marker. False if the storage does not say.</summary>
    Task<bool> HasDeleteMarkerAsync(string prefix, CancellationToken cancellationToken);
}
