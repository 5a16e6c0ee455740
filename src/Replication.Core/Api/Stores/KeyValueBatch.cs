namespace Replication;

/// <summary>Operations and conditions that execute atomically: if any condition fails, nothing changes. Not
/// thread-safe.</summary>
/// <remarks>They execute in the order added, and each sees the effects of earlier ones. Keys and values are copied only
/// when the batch is sent, so leave them unchanged until then.</remarks>
public sealed class KeyValueBatch
{
    private readonly List<KeyValueOperation> _operations;

    /// <summary>Creates an empty batch.</summary>
    public KeyValueBatch()
        : this(capacity: 1)
    {
    }

    /// <summary>Creates an empty batch with space for a number of operations and conditions. It grows beyond that if
    /// needed.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The capacity is negative.</exception>
    public KeyValueBatch(int capacity) => _operations = new List<KeyValueOperation>(capacity);

    /// <summary>Gets the conditions and operations added so far, in order.</summary>
    public IReadOnlyList<KeyValueOperation> Operations => _operations;

    /// <summary>Reads a key within the batch.</summary>
    /// <param name="key">The key.</param>
    /// <returns>This batch.</returns>
    public KeyValueBatch Get(ReadOnlyMemory<byte> key) => Add(new KeyValueOperation(KeyValueOperationKind.Get, key));

    /// <summary>Sets a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">Its new value; may be empty.</param>
    /// <returns>This batch.</returns>
    public KeyValueBatch Put(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) =>
        Add(new KeyValueOperation(KeyValueOperationKind.Put, key) { Value = value });

    /// <summary>Removes a key if it exists.</summary>
    /// <param name="key">The key.</param>
    /// <returns>This batch.</returns>
    public KeyValueBatch Delete(ReadOnlyMemory<byte> key) =>
        Add(new KeyValueOperation(KeyValueOperationKind.Delete, key));

    /// <summary>Adds bytes at the end of a value; an absent key counts as empty.</summary>
    /// <param name="key">The key.</param>
    /// <param name="suffix">The bytes.</param>
    /// <returns>This batch.</returns>
    public KeyValueBatch Append(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix) =>
        Add(new KeyValueOperation(KeyValueOperationKind.Append, key) { Value = suffix });

    /// <summary>Requires that a key has exactly a value.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value. Null or default memory requires that the key is absent, and an empty array
    /// requires an empty value.</param>
    /// <returns>This batch.</returns>
    public KeyValueBatch RequireValue(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? value) =>
        Add(OptionalValue.Of(value) is { } expected
            ? new KeyValueOperation(KeyValueOperationKind.RequireValue, key) { Value = expected }
            : new KeyValueOperation(KeyValueOperationKind.RequireAbsent, key));

    /// <summary>Requires that a key has not been written since a read.</summary>
    /// <remarks>A version is the log index of the write until the store changes its primary, is recovered or begins
    /// another epoch. Earlier versions then fail, so read again.</remarks>
    /// <param name="key">The key.</param>
    /// <param name="version">The version that was read; zero requires that the key is absent.</param>
    /// <returns>This batch.</returns>
    public KeyValueBatch RequireVersion(ReadOnlyMemory<byte> key, LogIndex version) =>
        Add(new KeyValueOperation(KeyValueOperationKind.RequireVersion, key) { Version = version });

    internal ReadOnlySpan<KeyValueOperation> AsSpan() =>
        System.Runtime.InteropServices.CollectionsMarshal.AsSpan(_operations);

    /// <summary>Copies a batch with its keys and values.</summary>
    internal static KeyValueBatch CopyOf(KeyValueBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        KeyValueBatch copy = new(batch._operations.Count);
        batch._operations.ForEach(op => copy.Add(op with { Key = op.Key.ToArray(), Value = op.Value.ToArray() }));
        return copy;
    }

    internal static KeyValueBatch Of(ReadOnlySpan<KeyValueOperation> operations)
    {
        KeyValueBatch batch = new(operations.Length);
        batch._operations.AddRange(operations);
        return batch;
    }

    private KeyValueBatch Add(in KeyValueOperation operation)
    {
        _operations.Add(operation);
        return this;
    }
}

/// <summary>The kind of an operation or condition in a batch. The numbers are part of the log and wire
/// formats.</summary>
public enum KeyValueOperationKind : byte
{
    /// <summary>Reads a key.</summary>
    Get = 1,

    /// <summary>Sets a key.</summary>
    Put = 2,

    /// <summary>Removes a key.</summary>
    Delete = 3,

    /// <summary>Adds bytes at the end of a value.</summary>
    Append = 4,

    /// <summary>Requires that a key has exactly a value.</summary>
    RequireValue = 5,

    /// <summary>Requires that a key is absent.</summary>
    RequireAbsent = 6,

    /// <summary>Requires that a key has a version.</summary>
    RequireVersion = 7,
}

/// <summary>One operation or condition of a batch.</summary>
/// <param name="Kind">What it does.</param>
/// <param name="Key">The key.</param>
public readonly record struct KeyValueOperation(KeyValueOperationKind Kind, ReadOnlyMemory<byte> Key)
{
    /// <summary>Gets the value to put, append or compare with; otherwise empty.</summary>
    public ReadOnlyMemory<byte> Value { get; init; }

    /// <summary>Gets the version to compare with; otherwise zero.</summary>
    public LogIndex Version { get; init; }
}
