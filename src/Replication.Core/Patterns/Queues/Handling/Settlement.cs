using System.Text;
using Microsoft.Extensions.Logging;
using Replication.Primitives;

namespace Replication.Patterns.Queues;

/// <summary>The writes that end a claim, if it still holds. Repeating them is safe.</summary>
/// <param name="Guard">Holds while the claim does.</param>
/// <param name="Writes">The writes.</param>
internal sealed record Settlement(TxnCondition Guard, TxnOperation[] Writes)
{
    /// <summary>How many fit the default limits of a transaction.</summary>
    public const int MaxBatch = 250;

    private const int MaxBytes = 1 << 20;

    /// <summary>Gets what logs it once it has taken effect.</summary>
    private Action<ILogger>? Report { get; init; }

    /// <summary>Gets what takes its place if the store's limits have been lowered below its size.</summary>
    private Func<Settlement>? IfTooLarge { get; init; }

    public static Settlement Complete(QueuePartition at, MessageClaim claim) =>
        new(claim.Guard, [claim.End, TxnOperation.Delete(at.Run.Keys.Message(claim.Id))]);

    /// <summary>Lets the message wait again, without counting an attempt.</summary>
    public static Settlement Release(QueuePartition at, MessageClaim claim, long due) =>
        new(claim.Guard, [claim.End, TxnOperation.Put(at.Run.Keys.Waiting(due, claim.Id), "")]);

    /// <summary>Schedules a retry, or keeps the message as dead.</summary>
    public static Settlement Fail(QueuePartition at, MessageClaim claim, StoredMessage message, Exception error)
    {
        (QueueKeys keys, QueueHandlerOptions options) = (at.Run.Keys, at.Run.Options);
        int attempt = (message.Failures ?? 0) + 1;
        if (attempt > options.MaxRetries)
        {
            return Die(at, claim, attempt, error);
        }

        TimeSpan delay = new RetrySchedule(options.RetryDelay, options.MaxRetryDelay).DelayOf(attempt - 1);
        StoredMessage retry = message with { Due = at.Clock.DueAfter(delay), Failures = attempt };
        return new(claim.Guard, [claim.End, .. keys.Store(claim.Id, retry)])
        {
            Report = logger => logger.MessageFailed(error, keys.Name, attempt),
            IfTooLarge = () => Die(at, claim, attempt, error),
        };
    }

    public static Settlement Unreadable(QueuePartition at, MessageClaim claim) => Die(
        at, claim, attempt: 1, new ReplicationException("Its key was overwritten with a value that is not a message."));

    /// <summary>Commits settlements together. The store does not say which one it refuses, so it halves them until
    /// that one is alone.</summary>
    /// <param name="at">The partition.</param>
    /// <param name="batch">The settlements.</param>
    /// <param name="isContended">Whether other instances try the same, so that a lost claim ends the call.</param>
    /// <returns>Whether all claims still held.</returns>
    public static async Task<bool> TryCommitAsync(QueuePartition at, Settlement[] batch, bool isContended)
    {
        try
        {
            if (batch.Length <= 1 || batch.Sum(each => each.Writes.Sum(write => (long)write.Value.Length)) <= MaxBytes)
            {
                bool isApplied = batch is [] || await SendAsync(at, batch).ConfigureAwait(false);
                if (isApplied || isContended || batch.Length == 1)
                {
                    return isApplied;
                }
            }
        }
        catch (ArgumentException) when (batch is [{ IfTooLarge: { } smaller } only])
        {
            return await SendAsync(at, [smaller() with { Guard = only.Guard }]).ConfigureAwait(false);
        }
        catch (ArgumentException) when (batch.Length > 1)
        {
            // The store's limits are below the defaults.
        }

        bool[] halves = await Task.WhenAll(
            TryCommitAsync(at, batch[..(batch.Length / 2)], isContended),
            TryCommitAsync(at, batch[(batch.Length / 2)..], isContended)).ConfigureAwait(false);
        return halves[0] && halves[1];
    }

    private static Settlement Die(QueuePartition at, MessageClaim claim, int attempt, Exception error)
    {
        // The default encoding replaces invalid text, which an exception may quote.
        byte[] reason = Encoding.UTF8.GetBytes(Excerpt.OfMessage($"{error.GetType().Name}: {error.Message}"));
        return new(claim.Guard, [claim.End, TxnOperation.Put(at.Run.Keys.Dead(claim.Id), reason)])
        {
            Report = logger =>
                logger.MessageDied(error, attempt, at.Run.Keys.Name, PartitionName.StoreOf(at.Store.Name)),
        };
    }

    private static async Task<bool> SendAsync(QueuePartition at, Settlement[] batch)
    {
        KeyValueTransaction transaction = new();
        Array.ForEach(batch, each => transaction.If(each.Guard).Then(each.Writes));
        if (!(await at.Clock.CommitAsync(at.Store, transaction, at.Run.GiveUp).ConfigureAwait(false)).Succeeded)
        {
            return false;
        }

        Array.ForEach(batch, each => each.Report?.Invoke(at.Run.Logger));
        return true;
    }
}
