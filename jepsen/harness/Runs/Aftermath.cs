using Harness.Drivers;
using Harness.Nemeses;
using Harness.Workloads;
using Replication;
using Replication.Testing.Checkers;

namespace Harness.Runs;

/// <summary>What became of a cluster when all was healed.</summary>
/// <param name="Recovery">Whether it came back.</param>
/// <param name="LastReads">Whether everything could be read once more.</param>
/// <param name="Nodes">Whether nodes did what they must under faults, and did not end otherwise.</param>
/// <param name="Answers">Whether clients understood all answers.</param>
internal sealed record Aftermath(Verdict Recovery, Verdict LastReads, Verdict Nodes, Verdict Answers)
{
    private static readonly TimeSpan SettleTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromMinutes(2);

    /// <summary>Waits for the recovery of a cluster that is healed, and reads everything.</summary>
    public static async Task<Aftermath> OfAsync(IDeployment deployment, Load load, NemesisLoop nemesis)
    {
        Verdict[] each = await Task.WhenAll(deployment.Clusters.Select(driver => RecoveryAsync(driver, nemesis)));
        Verdict recovery = each.FirstOrDefault(verdict => verdict.Validity != Validity.Valid, each[0]);
        Verdict lastReads = recovery.Validity == Validity.Valid
            ? await ReadAllAsync(deployment.Workload, load.Reader).ConfigureAwait(false)
            : Verdict.Unknown("Nothing was read: the cluster had not come back.");
        var crashes = await Task.WhenAll(deployment.Clusters.Select(driver => driver.CrashesAsync()));
        string[] objections = [.. nemesis.Objections, .. crashes.SelectMany(lines => lines)];
        return new Aftermath(
            recovery, lastReads,
            objections.Length > 0 ? Verdict.Invalid(string.Join('\n', objections))
                : Verdict.Valid("No node did what it must not do, or ended by itself without a reason."),
            load.Misunderstood is { } what ? Verdict.Invalid($"An answer that can't be: {what}")
                : Verdict.Valid("All answers were understood."));
    }

    private static async Task<Verdict> RecoveryAsync(IClusterDriver driver, NemesisLoop nemesis) =>
        nemesis.Refusal is not null ? Verdict.Invalid($"A node did not start again: {nemesis.Refusal}")
        : nemesis.Failure is not null ? Verdict.Unknown($"Faults could not be made or healed: {nemesis.Failure}")
        : !await ClusterView.SettlesAsync(driver, SettleTimeout).ConfigureAwait(false)
            ? Verdict.Invalid("The healed cluster has no leader that all nodes follow in time.")
        : !await ClusterView.CatchesUpAsync(driver, SettleTimeout).ConfigureAwait(false)
            ? Verdict.Invalid("A node of the healed cluster does not apply in time what the leader has committed.")
        : Verdict.Valid("The healed cluster has a leader that all nodes follow and keep up with.");

    // A read that does not succeed is made again with all others, as long as there is time.
    private static async Task<Verdict> ReadAllAsync(IWorkload workload, WorkloadClient reader)
    {
        using CancellationTokenSource limit = new(ReadTimeout);
        while (!limit.IsCancellationRequested)
        {
            long before = reader.Unsuccessful;
            try
            {
                await workload.ReadAllAsync(reader, limit.Token).ConfigureAwait(false);
            }
            catch (Exception e)
                when (e is ArgumentException or FormatException or InvalidDataException or KeyValueStoreException)
            {
                return Verdict.Invalid($"A valid read failed with {e.GetType().Name}: {e.Message}");
            }

            if (reader.Unsuccessful == before)
            {
                return Verdict.Valid("Everything was read once more.");
            }
        }

        return Verdict.Invalid(
            $"The healed cluster could not be read as a whole within {ReadTimeout.TotalMinutes} minutes.");
    }
}
