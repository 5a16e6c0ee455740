using Replication.Errors;
using Replication.Storage.Engine.Tree;
using Replication.Storage.Engine.Values;
using Replication.Storage.Records;

namespace Replication.Storage.Engine.Checkpoints;

/// <summary>Builds the state of a checkpoint from the records of the value log, in the order of their addresses: the
/// last one of a key counts.</summary>
/// <param name="checkpoint">What the checkpoint file says.</param>
/// <param name="directory">The value log's directory, for errors.</param>
/// <param name="beside">Does an act beside this thread and gives what waits for its end, errors included, so that the
/// next records of a long log are read meanwhile; null for one after the other.</param>
internal sealed class ValueLogRestore(Checkpoint checkpoint, string directory, Func<Action, Action>? beside = null)
    : IRecordVisitor
{
    private RestoredBatch _batch = new();
    private RestoredBatch? _taken;
    private Action? _waitForTaken;
    private long _lastAddress = -1;
    private int _nextVoid;

    /// <summary>Gets the keys with their values.</summary>
    public VersionTree Tree { get; } = new();

    /// <summary>Gets the tree of each key space.</summary>
    public VersionTree[] Trees => field ??= [Tree, new() { Nodes = Tree.Nodes }, new() { Nodes = Tree.Nodes }];

    /// <summary>Gets the number of keys in each key space, their total length and that of their values.</summary>
    public (long Keys, long Bytes, long ValueBytes)[] Sizes { get; } = new (long, long, long)[3];

    public int LargestValueBytes { get; private set; }

    /// <summary>Gets how many keys there are.</summary>
    public long LiveKeys { get; private set; }

    /// <summary>Gets whether the log holds records that the checkpoint doesn't.</summary>
    public bool HasRecordsBeyond { get; private set; }

    /// <summary>Gets the bytes of all records, without framing.</summary>
    public long Bytes { get; private set; }

    /// <summary>Gets the bytes of the records of the restored keys.</summary>
    public long LiveBytes { get; private set; }

    /// <inheritdoc/>
    public void Visit(long address, ReadOnlySpan<byte> payload)
    {
        if (address >= checkpoint.EndAddress)
        {
            HasRecordsBeyond = true;
            _batch.Bytes += payload.Length;
            return;
        }

        if (IsVoid(address))
        {
            _batch.Bytes += payload.Length;
            return;
        }

        _lastAddress = address;
        if (!ValueRecord.TryRead(payload, out ValueRecord record) || record.Index > checkpoint.Id.Index)
        {
            throw Corrupted(address, "the record does not belong to this checkpoint");
        }

        ReadOnlySpan<byte> rest = payload[record.KeyAt..];
        _batch.Add(record, rest[..record.KeyBytes], rest.Length - record.KeyBytes, address);
        if (_batch.IsFull)
        {
            TakeBatchBeside();
        }
    }

    /// <summary>Checks that nothing below the checkpoint is missing.</summary>
    /// <param name="begin">The address of the log's first record.</param>
    /// <param name="tail">The address after its last one.</param>
    /// <param name="report">What opening it found.</param>
    public void Finish(long begin, long tail, RecordLogReport report)
    {
        string place = report.CutFile ?? directory;
        long offset = report.CutFile is null ? tail : report.CutOffset;
        bool lastIsMissing = checkpoint.LastRecordAddress >= begin
            && checkpoint.LastRecordAddress > 0
            && _lastAddress != checkpoint.LastRecordAddress;
        if (lastIsMissing || tail < checkpoint.EndAddress)
        {
            throw new StorageCorruptedException(
                place,
                offset,
                $"records below address {checkpoint.EndAddress} that checkpoint {checkpoint.Id} holds are missing. "
                + StorageCorruptedException.WhatToDo);
        }

        TakeRest();
        if (LiveKeys != checkpoint.LiveKeys)
        {
            throw new StorageCorruptedException(
                place,
                offset,
                $"the value log gives {LiveKeys} keys, checkpoint {checkpoint.Id} holds {checkpoint.LiveKeys}. "
                + StorageCorruptedException.WhatToDo);
        }
    }

    /// <summary>Creates the writer of each key space.</summary>
    public MutationWriter[] CreateWriters(ValueLedger ledger, VersionWindow window) =>
    [
        .. Sizes.Select((size, at) => new MutationWriter(Trees[at], ledger, window, size.Keys, size.Bytes)
        {
            Space = (KeySpace)at,
            InitialBytes = size.Bytes + size.ValueBytes,
            LargestValueBytes = LargestValueBytes,
        }),
    ];

    /// <summary>Takes in what was visited last.</summary>
    public void TakeRest()
    {
        _batch.SortByKeys();
        WaitForTaken();
        Take(_batch);
    }

    private void TakeBatchBeside()
    {
        // Here, since to read a batch takes less time than to take one in.
        _batch.SortByKeys();
        WaitForTaken();
        RestoredBatch full = _batch;
        _batch = _taken ?? new RestoredBatch();
        _taken = full;
        _waitForTaken = beside?.Invoke(() => Take(full));
        if (_waitForTaken is null)
        {
            Take(full);
        }
    }

    private void WaitForTaken()
    {
        Action? wait = _waitForTaken;
        _waitForTaken = null;
        wait?.Invoke();
    }

    private void Take(RestoredBatch batch)
    {
        foreach (int at in batch.InOrderOfKeys)
        {
            if (batch[at].Head.IsTombstone)
            {
                Remove(batch[at].Head.Space, batch.KeyOf(at));
            }
            else
            {
                Put(batch[at], batch.KeyOf(at));
            }
        }

        Bytes += batch.Bytes;
        batch.Clear();
    }

    private void Put(in RestoredBatch.Record record, ReadOnlySpan<byte> key)
    {
        KeyVersion version = new(key.ToArray(), record.ValueBytes, record.Head.Index, record.Head.Timestamp)
        {
            Address = record.Address,
            BytesBefore = Bytes + record.BytesBefore,
            Space = record.Head.Space,
            Revisions = record.Head.Revisions,
        };
        if (TreeOf(version.Space).Pack(version) is { } before)
        {
            if (before.Index > version.Index)
            {
                throw Corrupted(record.Address,
                    $"a version of entry {version.Index} follows one of entry {before.Index} of the same key");
            }

            Count(before, -1);
        }

        Count(version, 1);
        LargestValueBytes = Math.Max(LargestValueBytes, record.ValueBytes);
    }

    private VersionTree TreeOf(KeySpace space) => Trees[(int)space];

    private void Count(KeyVersion version, int change)
    {
        LiveKeys += change;
        LiveBytes += change * ValueRecord.SizeOf(version);
        Sizes[(int)version.Space].Keys += change;
        Sizes[(int)version.Space].Bytes += change * version.KeyBytes;
        Sizes[(int)version.Space].ValueBytes += change * version.ValueBytes;
    }

    private void Remove(KeySpace space, ReadOnlySpan<byte> key)
    {
        if (VersionTree.Find(TreeOf(space).Root, key) is { } version)
        {
            TreeOf(space).Remove(key);
            Count(version, -1);
        }
    }

    private bool IsVoid(long address)
    {
        while (_nextVoid < checkpoint.Voids.Count && address >= checkpoint.Voids[_nextVoid].To)
        {
            _nextVoid++;
        }

        return _nextVoid < checkpoint.Voids.Count && address >= checkpoint.Voids[_nextVoid].From;
    }

    private StorageCorruptedException Corrupted(long address, string reason) =>
        new(directory, address, $"{reason}. {StorageCorruptedException.WhatToDo}");
}
