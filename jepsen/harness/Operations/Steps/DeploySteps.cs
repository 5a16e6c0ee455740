using System.Text.Json;
using KvProcesses.Workloads;

namespace Harness.Operations.Steps;

/// <summary>Steps that change the program or the files of running nodes. Clients must notice none of them.</summary>
internal static class DeploySteps
{
    public static async Task DeployAsync(Deployment run, SplitMix64 random)
    {
        Machine[] order = random.Shuffle(run.East.Machines);
        await BeginDeployAsync(run, order[0]);
        await run.East.RollAsync(order[1..]);
    }

    public static async Task RollBackAsync(Deployment run, SplitMix64 random)
    {
        Release before = run.East.Release;
        Machine[] deployed = random.Shuffle(run.East.Machines)[..random.Next(1, run.East.Machines.Count + 1)];
        await BeginDeployAsync(run, deployed[0]);
        await run.East.RollAsync(deployed[1..]);
        run.East.Release = before;
        await run.East.RollAsync(random.Shuffle(deployed));
    }

    public static async Task UpgradeAsync(Deployment run, SplitMix64 random)
    {
        foreach (Site site in random.Shuffle(run.Sites))
        {
            Release old = site.Release;
            Machine[] order = random.Shuffle(site.Machines);
            site.Release = old with { Program = Release.Current };
            await site.RollAsync(order[..^1]);
            if (order.Length > 1)
            {
                await run.Doctor.ExpectAsync(site, "mixed-versions");
            }

            // The last node opens the gate, which ends the rollback.
            if (order.Length > 1 && random.Flip())
            {
                Machine[] rolledBack = [random.Pick(order[..^1])];
                site.Release = old;
                await site.RollAsync(rolledBack);
                site.Release = old with { Program = Release.Current };
                await site.RollAsync(rolledBack);
            }

            await site.RollAsync(order[^1..]);
        }
    }

    /// <summary>Turns encryption on if it is off, and then rotates the master key.</summary>
    public static async Task RotateKeysAsync(Deployment run, SplitMix64 random)
    {
        if (!run.Secrets.IsEncrypted)
        {
            await EncryptAsync(run, random.Shuffle(run.East.Machines));
        }

        if (random.Flip())
        {
            run.Shell.Comment("A mistake: a new key file instead of a new key.");
            await run.Shell.RunAsync($"mv {Secrets.KeyFile} kept.key && replication keys create {Secrets.KeyFile}");
            await run.Doctor.ExpectAsync(run.East, "unusable-startup-file", run.East.Machines.Select(m => m.Id));
            await run.Shell.RunAsync($"mv kept.key {Secrets.KeyFile}");
        }

        string?[] before = await KeysInUseAsync(run);
        await run.Shell.RunAsync($"replication keys rotate {Secrets.KeyFile}");
        await Eventually.HoldsAsync("commands", async () =>
            await KeysInUseAsync(run) is var keys && keys is [{ } key] && !before.Contains(key)
                ? null
                : $"The nodes use the keys [{string.Join(", ", keys)}] after a rotation from {before[0]}.");
    }

    public static async Task RotateCertificatesAsync(Deployment run, SplitMix64 random)
    {
        await run.Secrets.ReplaceAuthorityAsync();
        if (random.Flip())
        {
            await run.East.RollAsync(random.Shuffle(run.East.Machines));
        }
    }

    // The first instance of the new version uses its store at once.
    private static async Task BeginDeployAsync(Deployment run, Machine first)
    {
        string store = run.NewName("app");
        run.East.Release = run.East.Release with { Stores = [.. run.East.Release.Stores, store] };
        await run.East.RollAsync([first]);
        await run.Application.UseAsync(store);
    }

    private static async Task EncryptAsync(Deployment run, Machine[] order)
    {
        await run.Secrets.CreateKeyAsync();
        await run.East.RollAsync(order[..1]);
        await run.Doctor.ExpectAsync(run.East, "mixed-encryption", order[1..].Select(machine => machine.Id));
        await run.East.RollAsync(order[1..]);
        await (run.West?.RollAsync(run.West.Machines) ?? Task.CompletedTask);
    }

    private static async Task<string?[]> KeysInUseAsync(Deployment run) =>
    [
        .. Site.Rows((await run.Shell.QueryAsync(run.East.CommandOf("status --json"))).Output)
            .Select(node => node.GetProperty("encryption"))
            .Select(state => state.ValueKind == JsonValueKind.Object ? state.GetProperty("keyId").GetString() : null)
            .Distinct(),
    ];
}
