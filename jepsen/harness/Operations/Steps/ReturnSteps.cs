using Harness.Operations.Clients;
using KvProcesses.Processes;
using KvProcesses.Workloads;

namespace Harness.Operations.Steps;

/// <summary>Steps in which a recovery is interrupted, and its lost nodes turn out to be intact.</summary>
internal static class ReturnSteps
{
    private const string Check = "recovery";
    private const string Unfinished = "unfinished-recovery";
    private const int RefusedDirectory = 3;
    private const int NotDone = 9;

    /// <summary>Interrupts a recovery as it begins. The nodes return, and the doctor's cancel lets them rejoin.
    /// </summary>
    public static async Task CancelAsync(Deployment run, SplitMix64 random)
    {
        Machine[] lost = await InterruptAsync(run, random, "lost-nodes");

        // The kill races with the stage that ends the time for a cancel.
        if ((await run.Shell.QueryAsync("find node-*/data/recovery-cuts -newer interrupt.began")).Output.Length > 0)
        {
            await ReturnTooLateAsync(run, lost);
            return;
        }

        foreach (Machine machine in lost)
        {
            await run.East.StartAsync(machine);
        }

        await run.Doctor.ExpectAsync(run.East, Unfinished);
        ProgramResult repeat = await run.Shell.TryAsync(CommandOf(run.East, lost));
        if (repeat.ExitCode != NotDone)
        {
            throw new ViolationException(Check, $"A repeat exited with {repeat.ExitCode}, although the nodes run.");
        }

        await run.Doctor.FollowAsync(run.East, [Unfinished]);
        await run.East.AwaitReadyAsync(run.East.Machines);
    }

    /// <summary>Interrupts a recovery that can no longer be cancelled. The nodes return, and must stop.</summary>
    public static async Task FinishAsync(Deployment run, SplitMix64 random) =>
        await ReturnTooLateAsync(run, await InterruptAsync(run, random, "recovery-cuts"));

    // Loses a majority of the voters, and kills the survivors once the recovery has written a file on one of them.
    private static async Task<Machine[]> InterruptAsync(Deployment run, SplitMix64 random, string file)
    {
        Site east = run.East;
        Machine[] voters = random.Shuffle(await east.VotersAsync());
        Machine[] lost = voters[..((voters.Length / 2) + 1)];
        Machine[] survivors = [.. east.Machines.Except(lost)];
        await BackupSteps.AwaitBackupAsync(run.Shell);
        run.Application.Incidents.Allow(Impact.Outage);
        await east.CrashAsync(lost);
        await run.Shell.RunAsync(
            $"interrupt {file} '{string.Join(' ', survivors.Select(each => each.Name))}' {CommandOf(east, lost)}");
        foreach (Machine machine in survivors)
        {
            await east.StartAsync(machine);
        }

        return lost;
    }

    private static async Task ReturnTooLateAsync(Deployment run, Machine[] lost)
    {
        Site east = run.East;
        run.Application.Incidents.Allow(Impact.Loss);
        await StartAndAwaitStopAsync(run, lost[0]);
        await east.ForgetAsync(lost);
        await LossSteps.RepairAsync(run, [.. lost.Select(machine => machine.Region)]);

        // The first was told before, and now refuses to start. The others hear of the finished recovery.
        foreach (Machine machine in lost)
        {
            await StartAndAwaitStopAsync(run, machine);
        }
    }

    private static async Task StartAndAwaitStopAsync(Deployment run, Machine machine)
    {
        await run.East.TryStartAsync(machine);
        int code = (await run.Shell.TryAsync($"ends {machine.Name}")).ExitCode;
        string log = (await run.Shell.QueryAsync($"tail -n 1 {machine.Name}.log")).Output;
        if (code != RefusedDirectory || !log.Contains("declared lost", StringComparison.Ordinal))
        {
            throw new ViolationException(Check, $"Node {machine.Id} was given up, but ends with {code}: {log}");
        }
    }

    private static string CommandOf(Site site, Machine[] lost) => site.CommandOf(
        $"recover --lost-nodes {string.Join(',', lost.Select(machine => machine.Id))} --accept-data-loss {site.Id}");
}
