using System.Globalization;
using System.Text;
using Replication.Errors;
using Replication.Geo.State;
using Replication.Primitives;
using Replication.Sessions;

namespace Replication.Kv.Shell;

/// <summary>Arbitrates a link with two ordinary keys: the owner, and a key with a time to live as its lease.</summary>
internal static class StoreArbiter
{
    // A node without a leader must refuse early, so that the claimant reaches another before its lease ends.
    private static readonly CommitOptions Options = new() { Request = new() { Stamp = WriteStamp.Unstamped } };

    /// <summary>Returns the owner after a claim. If that is the claimant, its lease was restarted by this
    /// call.</summary>
    public static async ValueTask<ArbiterClaim?> DecideAsync(
        KeyValueStore store, long link, ArbiterClaim claim, CancellationToken cancellationToken)
    {
        (string owner, string lease) =
            ($"replication/arbiter/{link:x16}/owner", $"replication/arbiter/{link:x16}/lease");

        // Owners sort by epoch, and no comparison holds for an absent key.
        string epoch = claim.Epoch.ToString("D19", CultureInfo.InvariantCulture);
        string claimant = $"{epoch} {claim.Cluster}";
        var isOlder = TxnCondition.Value(owner, TxnComparison.Less, epoch);
        TransactionResult result = await CommitAsync(claim.Step switch
        {
            ArbiterStep.Remove => new KeyValueTransaction().Then(TxnOperation.Delete(owner)),
            ArbiterStep.Create => Take(TxnCondition.Absent(owner)),
            ArbiterStep.TakeOver => Take(isOlder, TxnCondition.Absent(lease)),
            ArbiterStep.Inherit => Take(isOlder),
            _ => Take(TxnCondition.Value(owner, TxnComparison.Equal, claimant)),
        }).ConfigureAwait(false);
        if (result.Succeeded || result.Results[0].Items is not [var item])
        {
            return result.Succeeded && claim.Step != ArbiterStep.Remove ? claim : null;
        }

        string current = Encoding.UTF8.GetString(item.Value.Span);
        return current == claimant
            ? await DecideAsync(store, link, claim with { Step = ArbiterStep.Renew }, cancellationToken)
                .ConfigureAwait(false)
            : current.Split(' ') is [var number, var id] && Guid.TryParse(id, out Guid cluster)
                && long.TryParse(number, CultureInfo.InvariantCulture, out long held)
                ? claim with { Cluster = cluster, Epoch = held, IsExpired = result.Results[1].Items is [] }
                : null;

        KeyValueTransaction Take(params TxnCondition[] conditions) => new KeyValueTransaction().If(conditions)
            .Then(TxnOperation.Put(owner, claimant), TxnOperation.Put(lease, "", claim.Duration))
            .Else(TxnOperation.Get(owner), TxnOperation.Get(lease));

        async Task<TransactionResult> CommitAsync(KeyValueTransaction transaction) =>
            await store.CommitAsync(transaction, Options, cancellationToken).ConfigureAwait(false) is var done
            && done.Outcome == WriteOutcome.Committed ? done : throw new QuorumUnavailableException(
                $"The arbiter could not commit ({done.Outcome}).", RejectReason.NoQuorum, done.Leader);
    }
}
