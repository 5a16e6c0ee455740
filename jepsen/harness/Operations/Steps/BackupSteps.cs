using System.Text.Json;
using Harness.Operations.Clients;
using KvProcesses.Workloads;
using Replication;

namespace Harness.Operations.Steps;

/// <summary>Steps on the backups, which the clusters take on a schedule throughout.</summary>
internal static class BackupSteps
{
    public const string Schedule =
        $"--backup-to {Names.Backups} --backup-interval 5s --backup-full-interval 30s --backup-keep 10";

    private const string Check = "backups";

    /// <summary>Waits for a verified backup of the location's owner that begins from now on.</summary>
    public static Task AwaitBackupAsync(Shell shell)
    {
        // The list has whole seconds.
        DateTimeOffset from = DateTimeOffset.UtcNow.AddSeconds(1);
        return Eventually.HoldsAsync(Check, async () =>
        {
            JsonElement[] list =
                Site.Rows((await shell.QueryAsync($"replication backup list {Names.Backups} --json")).Output);
            return list.Any(backup => backup.GetProperty("state").GetString() == "verified"
                && backup.GetProperty("owner").GetBoolean() && backup.GetProperty("time").GetDateTimeOffset() >= from)
                ? null
                : $"The schedule has verified no backup since {from:HH:mm:ss}. The last is {list.LastOrDefault()}";
        });
    }

    /// <summary>Restores the newest backup beside production, and compares the two. The copy may start with
    /// production's schedule, which must disturb nothing.</summary>
    public static async Task DrillAsync(Deployment run, SplitMix64 random)
    {
        DateTimeOffset before = DateTimeOffset.UtcNow;
        await AwaitBackupAsync(run.Shell);
        bool isScheduled = random.Flip();
        Site drill = new(run.NewName("drill"), run.East.Id, run.Shell, run.Secrets)
        {
            Release = run.East.Release,
            Options = isScheduled ? Schedule : "",
        };
        JsonElement[] restored = await RestoreOntoAsync(run, drill, await drill.AddMachineAsync("drill"));
        using (ReplicationClient client = new(drill.ClientOptions("client")))
        {
            await CompareAsync(run.Application, client, restored, before);
        }

        if (isScheduled)
        {
            await run.Doctor.ExpectAsync(drill, "backup-lineage");
        }

        await drill.StopAsync(drill.Machines[0]);
        run.Restores++;
    }

    /// <summary>A mistake: deletes all backups.</summary>
    public static async Task LoseBackupsAsync(Deployment run)
    {
        await AwaitBackupAsync(run.Shell);
        await run.Shell.RunAsync($"mv {Names.Backups} {run.NewName("deleted")} && mkdir -p {Names.Backups}");
        await run.Doctor.ExpectAsync(run.East, "lost-backup");
        await run.Doctor.FollowAsync(run.East, ["lost-backup"]);
    }

    /// <summary>Loses every machine, and restores the cluster at the address of one of them.</summary>
    public static async Task RestoreAsync(Deployment run, SplitMix64 random)
    {
        Site east = run.East;
        Machine[] lost = random.Shuffle(east.Machines);
        await AwaitBackupAsync(run.Shell);
        run.Application.Incidents.Allow(Impact.Loss);
        await east.CrashAsync(lost);
        await east.ForgetAsync(lost);
        foreach (JsonElement group in
            await RestoreOntoAsync(run, east, await east.AddMachineAsync(lost[0].Region, lost[0].Port)))
        {
            run.Losses.AddPeriod(GroupOf(group), group.GetProperty("time").GetDateTimeOffset());
        }

        await run.Doctor.ExpectAsync(east, "backup-lineage");
        await run.Doctor.FollowAsync(east, ["backup-lineage"]);
        await LossSteps.RepairAsync(run, [.. lost[1..].Select(machine => machine.Region)], isRestored: true);
    }

    private static async Task<JsonElement[]> RestoreOntoAsync(Deployment run, Site site, Machine machine)
    {
        (machine.Id, machine.Options) = (1, "--node-id 1");
        string output = await run.Shell.RunAsync(
            $"replication backup restore {Names.Backups}{run.Secrets.KeyOption} --node-id 1 --cluster-id {site.Id} "
            + $"--data-directory {machine.Name}/data --member 1={site.UriOf(machine)},region={machine.Region} --json");
        await site.StartAsync(machine);
        await site.AwaitReadyAsync([machine]);
        await site.UpdateEndpointsAsync();
        return Site.Rows(output);
    }

    private static string GroupOf(JsonElement row) => row.GetProperty("group").GetString()!;

    private static async Task CompareAsync(
        Application production, ReplicationClient copy, JsonElement[] restored, DateTimeOffset before)
    {
        const long Gap = 1L << 36;
        foreach (StoreClient store in production.Stores)
        {
            // The output has no revision of a partition. Without leases, only the restore's gap has moved it since.
            JsonElement revision = restored.Where(row => GroupOf(row) == Names.StoreOf(store.Group)).ToList() is [var r]
                ? r.GetProperty("revision")
                : throw new ViolationException(Check, $"The restore lacks '{store.Group}'.");
            var then = ReadConsistency.Snapshot(revision.ValueKind == JsonValueKind.Number
                ? revision.GetInt64()
                : (await RevisionOfAsync(store.Store) / Gap * Gap)
                    + (await RevisionOfAsync(copy.KeyValueStore(store.Group)) % Gap));
            Dictionary<string, string> items = await Contents.OfAsync(copy.KeyValueStore(store.Group), then);
            Require(Contents.Difference(items, await Contents.OfAsync(store.Store, then)), store.Group);
            Require(store.Ledger.Check(items.Keys.ToHashSet(), before, new()), store.Group);
        }

        List<string> records = await Contents.OfAsync(copy.ReplicatedLog(Names.Log));
        List<string> all = await Contents.OfAsync(production.Log.Log);
        Require(all.Take(records.Count).SequenceEqual(records) ? null : "the records differ", Names.Log);
        Require(production.Log.Ledger.Check(records.ToHashSet(), before, new()), Names.Log);

        static async Task<long> RevisionOfAsync(IKeyValueStore store) =>
            (await store.ReadRangeAsync(new(KeyRange.All))).Revision;

        static void Require(string? problem, string group)
        {
            if (problem is not null)
            {
                throw new ViolationException(Check, $"In the restored copy of '{group}': {problem}");
            }
        }
    }
}
