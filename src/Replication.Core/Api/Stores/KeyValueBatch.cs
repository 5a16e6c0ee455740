using Replication.Raft.Primitives;

namespace Replication;

/// <summary>Operations and conditions over the keys of one group, executed as one: all conditions hold and all
/// operations take effect, or nothing does.</summary>
/// <remarks>Conditions and operations are executed in the order added; an operation sees those before it. Not
/// thread-safe. Keys and values are copied by the call that sends the batch, not before.</remarks>
public sealed class KeyValueBatch
{
    private readonly List<KeyValueOperation> _operations;

    /// <summary>Creates an empty batch.</summary>
    public KeyValueBatch()
        : this(capacity: 1)
    {
    }

    /// <summary>Creates an empty batch that need not grow while it is filled.</summary>
    /// <param name="capacity">How many operations and conditions are expected, 0 or more; no limit to them.</param>
    /// <exception cref="ArgumentOutOfRangeException">It is negative.</exception>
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

    /// <summary>Removes a key; nothing happens if it is not there.</summary>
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

    /// <summary>Demands that a key holds exactly a value.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value. Null or default memory demands that the key is absent, and an empty array
    /// demands an empty value.</param>
    /// <returns>This batch.</returns>
    public KeyValueBatch RequireValue(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? value) =>
        Add(OptionalValue.Of(value) is { } expected
            ? new KeyValueOperation(KeyValueOperationKind.RequireValue, key) { Value = expected }
            : new KeyValueOperation(KeyValueOperationKind.RequireAbsent, key));

    /// <summary>Demands that a key has not been written since a read.</summary>
    /// <remarks>A version is the log index of the write until the store changes its primary, is recovered or begins
    /// another epoch. Earlier versions then fail, so read again.</remarks>
    /// <param name="key">The key.</param>
    /// <param name="version">The version that was read; zero demands that the key is not there.</param>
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

/// <summary>What an operation of a batch does, or a condition demands. The numbers are those of log and wire.</summary>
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

    /// <summary>Demands that a key holds exactly a value.</summary>
    RequireValue = 5,

    /// <summary>Demands that a key is not there.</summary>
    RequireAbsent = 6,

    /// <summary>Demands that a key was last written by a certain entry.</summary>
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
