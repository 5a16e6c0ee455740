using System.Buffers;
using Replication.Errors;
using Replication.Storage.Engine.Tree;
using Replication.Storage.Records;

namespace Replication.Storage.Engine.Values;

/// <summary>Reads the value of a version from memory, or from the value log, after which it stays in memory if there is
/// room; from any thread.</summary>
internal sealed class ValueReader(IRecordLog log, string directory, ReadBackValues readBack)
{
    /// <summary>Tells whether <see cref="TryRead"/> would read the disk.</summary>
    public bool NeedsDisk(KeyVersion? version) =>
        version is { IsTombstone: false, IsCached: false } && !readBack.TryGet(version.Address, out _);

    /// <summary>Reads a version.</summary>
    /// <param name="version">It; null or a tombstone for a key that is not there.</param>
    /// <param name="record">The key with its value.</param>
    /// <param name="isKept">Whether a value that is read back stays in memory.</param>
    /// <returns>Whether there is a value.</returns>
    /// <exception cref="StorageCorruptedException">The value log holds something else at the version's
    /// address.</exception>
    public bool TryRead(KeyVersion? version, out KeyValueRecord record, bool isKept = true)
    {
        if (version is null || version.IsTombstone)
        {
            record = default;
            return false;
        }

        ReadOnlyMemory<byte> value =
            version.TryRead(out ReadOnlyMemory<byte> cached) ? cached : ReadFromLog(version, isKept);
        record = new KeyValueRecord(version.Key, value, version.Index, version.Timestamp)
        {
            Space = version.Space,
            Revisions = version.Revisions,
        };
        return true;
    }

    /// <summary>Reads the record of a version that is durable in the value log.</summary>
    /// <param name="version">The version.</param>
    /// <param name="address">Where it lies.</param>
    /// <param name="destination">As long as its record.</param>
    public void ReadRecord(KeyVersion version, long address, Span<byte> destination)
    {
        log.Read(address, destination);
        if (!ValueRecord.Matches(destination, version))
        {
            throw new StorageCorruptedException(
                directory, address,
                $"the record does not belong to entry {version.Index}. {StorageCorruptedException.WhatToDo}");
        }
    }

    private byte[] ReadFromLog(KeyVersion version, bool isKept)
    {
        long address = version.Address;
        if (readBack.TryGet(address, out byte[]? kept))
        {
            return kept;
        }

        int bytes = ValueRecord.SizeOf(version);
        byte[] payload = ArrayPool<byte>.Shared.Rent(bytes);
        ReadRecord(version, address, payload.AsSpan(0, bytes));
        byte[] value = payload.AsSpan(bytes - version.ValueBytes, version.ValueBytes).ToArray();
        ArrayPool<byte>.Shared.Return(payload);
        if (isKept)
        {
            readBack.Keep(address, value);
        }

        return value;
    }
}
