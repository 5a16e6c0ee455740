using MessagePack;
using Replication.Codecs;
using Replication.Geo.State;
using Replication.Kv.EtcdMode;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;

namespace Replication.Salvage;

/// <summary>The keys on which a store's command depends, and those that it may change in any branch.</summary>
internal sealed class CommandKeys
{
    public CommandKeys(ReadOnlyMemory<byte> command)
    {
        if (LinkCommand.IsOne(command.Span))
        {
            AddCopy();
        }
        else if (!StoreCommand.TryRead(command, out StoreCommand header))
        {
            AddBatch(command);
        }
        else
        {
            // A session token names a revision that the store must have reached.
            IsConditional = header.After.Revision != 0;
            Add(header);
        }
    }

    /// <summary>Gets the keys that decide its changes, or whether it takes a revision.</summary>
    public List<KeyRange> Read { get; } = [];

    /// <summary>Gets the keys whose values decide that.</summary>
    public List<KeyRange> ValuesRead { get; } = [];

    public List<KeyRange> Written { get; } = [];

    /// <summary>Gets whether the values that it leaves depend on the state before it.</summary>
    public bool IsConditional { get; private set; }

    /// <summary>Gets whether it reads a past revision, and so fails without the history.</summary>
    public bool ReadsHistory { get; private set; }

    private void Add(StoreCommand command)
    {
        switch (command.Kind)
        {
            case StoreCommandKind.Batch or StoreCommandKind.MergedPuts:
                AddBatch(command.Body);
                break;
            case StoreCommandKind.Transaction when TransactionCodec.TryRead(command.Body, true) is { } transaction:
                foreach (TxnCondition condition in transaction.Conditions)
                {
                    Depend(KeyRange.Key(condition.Key), condition.Target == TxnTarget.Value);
                }

                Array.ForEach([.. transaction.ThenOperations, .. transaction.ElseOperations], Add);
                break;
            case StoreCommandKind.EtcdTransaction when EtcdCodec.TryRead(command.Body) is { } operation:
                Array.ForEach([.. operation.Flatten()], Add);
                break;
            case StoreCommandKind.Revoke or StoreCommandKind.Expire:
                Read.Add(KeyRange.All);
                break;
            case StoreCommandKind.Import:
                AddCopy();
                break;
            default:
                break;
        }
    }

    // Copied changes depend only on their own keys and on the store's own rows.
    private void AddCopy()
    {
        IsConditional = true;
        Written.Add(KeyRange.All);
    }

    private void AddBatch(ReadOnlyMemory<byte> command)
    {
        if (command.Span is not [KeyValueFormat.Version, ..])
        {
            return;
        }

        try
        {
            StrictReader reader = new(command[1..]);
            for (int count = reader.ReadArrayHeader(); count > 0; count--)
            {
                Add(KeyValueCommandCodec.ReadOperation(ref reader, out _));
            }
        }
        catch (MessagePackSerializationException)
        {
            // A malformed batch changes nothing.
            Written.Clear();
        }
    }

    private void Add(KeyValueOperation operation)
    {
        var key = KeyRange.Key(operation.Key);
        if (operation.Kind is KeyValueOperationKind.Put or KeyValueOperationKind.Delete or KeyValueOperationKind.Append)
        {
            Change(key, operation.Kind == KeyValueOperationKind.Delete);
        }

        if (operation.Kind is not (KeyValueOperationKind.Put or KeyValueOperationKind.Delete))
        {
            // The size of a value can fail a get or an append, and with it the batch.
            Depend(key, CommandCosts.ReadsValue(operation.Kind));
        }
    }

    private void Add(TxnOperation operation)
    {
        KeyRange keys = operation.Query?.Range
            ?? (operation.Kind == TxnOperationKind.Put && KeyStamp.OffsetOf(operation) is > 0 and int offset
                ? KeyRange.Prefix(operation.Key[..offset])
                : KeyRange.Key(operation.Key));
        if (operation.Kind is not (TxnOperationKind.Get or TxnOperationKind.GetRange))
        {
            Change(keys, operation.Kind == TxnOperationKind.Delete);
        }

        IsConditional |= operation.LeaseId != 0 || operation.HasExpiry || operation.Delta != 0;
        if (operation.Kind is not (TxnOperationKind.Put or TxnOperationKind.Delete))
        {
            Depend(keys, onValues: true);
        }
    }

    private void Add(EtcdOperation operation)
    {
        switch (operation)
        {
            case EtcdTransaction transaction:
                Array.ForEach(transaction.Conditions, each => Depend(each.Keys.Range, each.Target == TxnTarget.Value));
                break;
            case EtcdRange { Revision: > 0 }:
                (IsConditional, ReadsHistory) = (true, true);
                break;
            case EtcdDelete delete:
                Change(delete.Keys.Range, isDelete: true);
                break;
            case EtcdPut put:
                Change(KeyRange.Key(put.Key), isDelete: false);
                IsConditional |= put.Lease != 0;
                if (put.KeepsValue || put.KeepsLease)
                {
                    Depend(KeyRange.Key(put.Key), onValues: false);
                }

                break;
            default:
                break;
        }
    }

    private void Change(KeyRange keys, bool isDelete)
    {
        Written.Add(keys);
        if (isDelete)
        {
            Read.Add(keys);
        }
    }

    private void Depend(KeyRange keys, bool onValues)
    {
        IsConditional = true;
        Read.Add(keys);
        if (onValues)
        {
            ValuesRead.Add(keys);
        }
    }
}
