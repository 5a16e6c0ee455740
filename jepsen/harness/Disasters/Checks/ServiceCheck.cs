using System.Text.Json;
using Harness.Disasters.Clients;
using Harness.Operations;
using KvProcesses.Processes;

namespace Harness.Disasters.Checks;

/// <summary>Checks the job and the cookies.</summary>
internal sealed class ServiceCheck(ShopDeployment run, string firstCookie)
{
    private const string Check = "service";

    /// <summary>Gets a cookie that must work until the run ends.</summary>
    public static async Task<ServiceCheck> SignInAsync(ShopDeployment run) =>
        new(run, await SignInAsync(run, run.East, "first"));

    public async Task RunAsync()
    {
        long? first = null;
        await Eventually.HoldsAsync(Check, async () =>
        {
            ProgramResult result =
                await run.Shell.QueryAsync(run.Primary.Site.CommandOf($"get job --store {ShopPrograms.Store}"));
            Job? job = result.ExitCode == 0
                ? JsonSerializer.Deserialize<Job>(result.Output, JsonSerializerOptions.Web)
                : null;
            first ??= job?.Ticks;
            return job is { HasFallen: true } ? throw new ViolationException(Check, "The job's fencing token fell.")
                : job?.Ticks > first ? null
                : $"The job does not run in {run.Primary.Name}: {result.Output}{result.Error}";
        });

        await RequireAcceptedAsync("first", firstCookie);
        foreach (DataRegion region in run.Regions)
        {
            await RequireAcceptedAsync(region.Name, await SignInAsync(run, region, region.Name));
        }
    }

    private static async Task<string> SignInAsync(ShopDeployment run, DataRegion region, string name) =>
        (await run.Customers.Client.RequireAsync(HttpMethod.Post, region.Site.Machines[^1], $"login/{name}")).Cookie!;

    private async Task RequireAcceptedAsync(string name, string cookie)
    {
        foreach (Machine machine in run.Regions.SelectMany(region => region.Site.Machines))
        {
            ShopClient.Response me = await run.Customers.Client.SendAsync(HttpMethod.Get, machine, "me", null, cookie);
            if (me.Body != name)
            {
                throw new ViolationException(
                    Check, $"{machine.Name} does not accept the cookie of '{name}': {me.Status} {me.Body}");
            }
        }
    }

    private sealed record Job(long Ticks, bool HasFallen);
}
