using Replication.Access;
using Replication.Access.Binding;
using Replication.Access.Filtering;
using Replication.Access.Rules;
using Replication.Kv.EtcdMode;

namespace Replication.Etcd.Kv;

/// <summary>Applies the access policy to every branch of a request before it runs.</summary>
/// <remarks>etcd's clients take a response to be complete, so hidden keys and masked values deny the request.</remarks>
internal static class KvAccess
{
    public static async ValueTask DemandAsync(
        AccessCheck check, KeyValueStore store, EtcdOperation operation, CancellationToken token)
    {
        if (check.Rights.RestrictsPuts)
        {
            DemandMaskedPuts(check, operation, absent: []);
        }

        KeyValueTransaction? leased = null;
        foreach (EtcdOperation part in operation.Flatten())
        {
            Demand(check, part);
            if (part is EtcdPut { Lease: > 0 } put)
            {
                (leased ??= new()).Then(TxnOperation.Put(put.Key, put.Value, leaseId: put.Lease));
            }
        }

        if (leased is not null)
        {
            long[] leases = [.. leased.ThenOperations.Select(put => put.LeaseId).Distinct()];
            await LeaseCheck.DemandAsync(check, AccessRights.Write, store, leases, token).ConfigureAwait(false);
            LeaseBinding.DemandAttach(check, store, leased);
        }
    }

    private static void DemandMaskedPuts(in AccessCheck check, EtcdOperation part, ReadOnlyMemory<byte>[] absent)
    {
        if (part is EtcdPut { KeepsValue: false } put && !absent.Any(key => key.Span.SequenceEqual(put.Key.Span)))
        {
            MaskedPuts.DemandReplace(check, put.Key.Span);
        }
        else if (part is EtcdTransaction transaction)
        {
            ReadOnlyMemory<byte>[] required =
            [
                .. absent,
                .. from each in transaction.Conditions
                   where each.Keys.IsSingle && MaskedPuts.RequiresAbsence(each.Target, each.Comparison, each.Number)
                   select each.Keys.Key,
            ];
            foreach (EtcdOperation step in transaction.Then)
            {
                DemandMaskedPuts(check, step, required);
            }

            foreach (EtcdOperation step in transaction.Else)
            {
                DemandMaskedPuts(check, step, absent);
            }
        }
    }

    private static void Demand(in AccessCheck check, EtcdOperation part)
    {
        const AccessRights ReadWrite = AccessRights.Read | AccessRights.Write;
        switch (part)
        {
            case EtcdRange range:
                bool usesValues = !range.CountOnly && (!range.KeysOnly || range.SortBy == EtcdSortTarget.Value);
                Demand(check, AccessRights.Read, range.Keys, usesValues);
                break;
            case EtcdPut put:
                // Keeping the value or the lease tells whether the key exists.
                bool reads = put.ReturnsPrevious || put.KeepsValue || put.KeepsLease;
                check.Key(reads ? ReadWrite : AccessRights.Write, put.Key.Span, unmasked: put.ReturnsPrevious);
                break;
            case EtcdDelete delete:
                // It reports how many keys it found.
                Demand(check, ReadWrite, delete.Keys, delete.ReturnsPrevious, deletes: true);
                break;
            default:
                foreach (EtcdCondition condition in ((EtcdTransaction)part).Conditions)
                {
                    Demand(check, AccessRights.Read, condition.Keys, condition.Target == TxnTarget.Value);
                }

                break;
        }
    }

    private static void Demand(
        in AccessCheck check, AccessRights rights, EtcdKeys keys, bool usesValues, bool deletes = false)
    {
        if (keys.IsSingle)
        {
            check.Key(rights, keys.Key.Span, usesValues, deletes);
        }
        else
        {
            check.All(rights, keys.Range, usesValues, deletes);
        }
    }
}
