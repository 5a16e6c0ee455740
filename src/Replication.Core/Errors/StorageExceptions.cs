namespace Replication;

/// <summary>A disk operation failed, which stops the node. Nothing that depended on it was acknowledged.</summary>
/// <remarks>A failed flush is never retried, because the page cache is unreliable afterwards.</remarks>
public sealed class StorageFailedException : ReplicationException
{
    /// <inheritdoc cref="ReplicationException(string, Exception)"/>
    public StorageFailedException(string message, Exception? innerException = null)
        : base(message, innerException)
    {
    }

    /// <summary>Gets whether only this read failed, because the node lacked a file descriptor, memory or a permission.
    /// The node then keeps running.</summary>
    public override bool IsSafeToRetry => IsRefusedRead;

    internal bool IsRefusedRead { get; init; }
}

/// <summary>A file no longer has the data that was durably written. If it holds the state of a store or log, the node
/// repairs that replica from a peer. Otherwise the node stops, or refuses to start.</summary>
public sealed class StorageCorruptedException : ReplicationException
{
    /// <summary>The last sentence of a report of damage: no member can be replaced, nor start on a copy.</summary>
    internal const string WhatToDo = "Keep the directory. Replacing its files with older ones would lose votes and "
        + "acknowledged entries. " + WithoutPeer;

    internal const string WithoutPeer =
        "If no member is healthy, restore a backup, or stop the node and run 'replication salvage'.";

    /// <summary>Creates an error.</summary>
    /// <param name="file">The file.</param>
    /// <param name="offset">Where in the file, in bytes.</param>
    /// <param name="message">What is wrong there and what to do.</param>
    public StorageCorruptedException(string file, long offset, string message)
        : base($"{file}, offset {offset}: {message}")
    {
        File = file;
        Offset = offset;
    }

    /// <summary>Gets the file.</summary>
    public string File { get; }

    /// <summary>Gets the offset of the damage, in bytes.</summary>
    public long Offset { get; }

    /// <inheritdoc/>
    public override bool IsSafeToRetry => IsInTable;

    /// <summary>Gets whether the damage is in a table of the built-in engine, and so affects one replica.</summary>
    internal bool IsInTable { get; init; }

    /// <summary>Gets whether the replica has deleted its tables on purpose, to make room for a peer's.</summary>
    internal bool IsDropMark { get; init; }
}

/// <summary>A data directory is not initialized, is in use, belongs to another node or cluster, or was rolled back to
/// an older copy. Nothing was changed.</summary>
public sealed class DataDirectoryException : ReplicationException
{
    /// <inheritdoc cref="ReplicationException(string, Exception)"/>
    public DataDirectoryException(string message, Exception? innerException = null)
        : base(message, innerException)
    {
    }

    /// <summary>Gets whether a running node found out that its directory is an older copy.</summary>
    internal bool IsRollback { get; init; }
}
