using System.Globalization;
using System.Text;
using Replication.Geo.State;
using Replication.Sessions;

namespace Replication.Kv.Shell;

/// <summary>Arbitrates a link with ordinary keys: the owner, a key with a time to live as its lease, and the last
/// abandoned switchover.</summary>
internal static class StoreArbiter
{
    // A node without a leader must refuse early, so that the claimant reaches another before its lease ends.
    private static readonly CommitOptions Options = new() { Request = new() { Stamp = WriteStamp.Unstamped } };

    /// <summary>Returns the owner after a claim. If that is the claimant, its lease was restarted by this
    /// call.</summary>
    public static async ValueTask<ArbiterClaim?> DecideAsync(
        KeyValueStore store, long link, ArbiterClaim claim, CancellationToken cancellationToken)
    {
        string folder = $"replication/arbiter/{link:x16}/";
        (string owner, string lease, string abandoned) = (folder + "owner", folder + "lease", folder + "abandoned");

        // Owners sort by epoch, and no comparison holds for an absent key.
        string epoch = Sortable(claim.Epoch);
        string claimant = $"{epoch} {claim.Cluster}";
        var isOlder = TxnCondition.Value(owner, TxnComparison.Less, epoch);
        var isOwn = TxnCondition.Value(owner, TxnComparison.Equal, claimant);
        TransactionResult result = await CommitAsync(claim.Step switch
        {
            ArbiterStep.Remove =>
                new KeyValueTransaction().Then(TxnOperation.Delete(owner), TxnOperation.Delete(abandoned)),
            ArbiterStep.Create => Take(TxnCondition.Absent(owner)),
            ArbiterStep.TakeOver => Take(isOlder, TxnCondition.Absent(lease)),
            ArbiterStep.Inherit when claim.Attempt == 0 => Take(isOlder),
            ArbiterStep.Inherit => Take(isOlder, TxnCondition.Absent(abandoned)),
            ArbiterStep.Revoke => Read(new KeyValueTransaction().If(isOlder)
                .Then(TxnOperation.Put(owner, $"{Sortable(claim.Epoch - 1)} {Guid.Empty}"))),
            ArbiterStep.Abandon when claim.Attempt > 0 => Abandon(TxnCondition.Absent(abandoned)),
            _ => Take(isOwn),
        }).ConfigureAwait(false);
        if (!result.Succeeded && claim is { Step: ArbiterStep.Inherit or ArbiterStep.Abandon, Attempt: > 0 })
        {
            // An earlier switchover may have been abandoned. A late request must not take back a later one.
            result = await CommitAsync(claim.Step == ArbiterStep.Inherit
                ? Take(isOlder, TxnCondition.Value(abandoned, TxnComparison.Less, AttemptIn(claim.Epoch - 1)))
                : Abandon(TxnCondition.Value(abandoned, TxnComparison.Less, AttemptIn(claim.Epoch))))
                .ConfigureAwait(false);
        }

        if (result.Succeeded && claim.Step == ArbiterStep.Revoke)
        {
            return claim with { Cluster = Guid.Empty, Epoch = claim.Epoch - 1 };
        }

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

        KeyValueTransaction Take(params TxnCondition[] conditions) => Read(new KeyValueTransaction().If(conditions)
            .Then(TxnOperation.Put(owner, claimant), TxnOperation.Put(lease, "", claim.Duration)));

        KeyValueTransaction Abandon(TxnCondition isNew) =>
            Take(isOwn, isNew).Then(TxnOperation.Put(abandoned, AttemptIn(claim.Epoch)));

        KeyValueTransaction Read(KeyValueTransaction change) =>
            change.Else(TxnOperation.Get(owner), TxnOperation.Get(lease));

        string AttemptIn(long primaryEpoch) => $"{Sortable(primaryEpoch)} {Sortable(claim.Attempt)}";

        async Task<TransactionResult> CommitAsync(KeyValueTransaction transaction) =>
            await store.TryCommitAsync(transaction, Options, cancellationToken).ConfigureAwait(false) is var done
            && done.Outcome == WriteOutcome.Committed ? done : throw new QuorumUnavailableException(
                $"The arbiter could not commit ({done.Outcome}).", RejectReason.NoQuorum, done.Leader);
    }

    private static string Sortable(long number) => number.ToString("D19", CultureInfo.InvariantCulture);
}
