using System.Diagnostics.CodeAnalysis;

namespace Replication;

/// <summary>The argument of <see cref="IKeyValueStore.TryWriteAsync"/>: one operation, which needs no allocation, or a
/// batch. It refers to the caller's keys and values, and does not copy them.</summary>
public readonly struct KeyValueWrite
{
    private readonly KeyValueOperation _single;
    private readonly KeyValueBatch? _batch;

    /// <summary>Creates the write of a batch.</summary>
    public KeyValueWrite(KeyValueBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        (_batch, IsBatch) = (batch, true);
    }

    internal KeyValueWrite(KeyValueOperation operation) => _single = operation;

    /// <summary>Gets the conditions and operations, in order.</summary>
    [UnscopedRef]
    public ReadOnlySpan<KeyValueOperation> Operations => _batch is null ? new(in _single) : _batch.AsSpan();

    /// <summary>Gets whether the result must list <see cref="KeyValueWriteResult.Operations"/>. Otherwise a client
    /// sends the shorter message of a put, a delete, an append or a compare-and-set.</summary>
    internal bool IsBatch { get; init; }

    internal static KeyValueWrite Put(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) =>
        new(new KeyValueOperation(KeyValueOperationKind.Put, key) { Value = value });

    /// <summary>Gets the operations as a batch, which shares their keys and values.</summary>
    internal KeyValueBatch ToBatch() => _batch ?? KeyValueBatch.Of(Operations);

    /// <summary>Copies the write with its keys and values.</summary>
    internal KeyValueWrite Copy() => _batch is null
        ? new(_single with { Key = _single.Key.ToArray(), Value = _single.Value.ToArray() }) { IsBatch = IsBatch }
        : new(KeyValueBatch.CopyOf(_batch)) { IsBatch = IsBatch };
}
