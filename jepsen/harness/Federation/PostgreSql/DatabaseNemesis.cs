using Harness.Nemeses;
using KvProcesses.Workloads;

namespace Harness.Federation.PostgreSql;

/// <summary>A fault of PostgreSQL. It lasts until the gateway recovers, so that the next cannot interfere.</summary>
internal sealed class DatabaseNemesis(string name, DatabaseWorkload workload) : INemesis
{
    public const string Lag = "pg-lag";

    private static readonly Dictionary<string, Func<DatabaseNemesis, bool, Task<Fault>>> Faults = new()
    {
        ["pg-failover"] = (nemesis, isSilent) => nemesis.FailOverAsync(isSilent),
        ["pg-password"] = (nemesis, _) => nemesis.RotatePasswordAsync(),
        ["pg-terminate"] = (nemesis, _) => nemesis.TerminateAsync(),
        ["pg-drop"] = (nemesis, blocksNew) => nemesis.DropAsync(blocksNew),
        [Lag] = (nemesis, cutsLink) => nemesis.LagAsync(cutsLink),
    };

    private Fault? _fault;
    private bool? _variant;

    public static IReadOnlyCollection<string> Names => Faults.Keys;

    public string Name => name;

    private DatabasePair Pair => workload.Pair;

    public async Task<string> BeginAsync(SplitMix64 random)
    {
        _variant = !_variant ?? random.Next(0, 2) == 0;
        _fault = await Faults[name](this, _variant.Value);
        return _fault.What;
    }

    public async Task<bool> EndAsync()
    {
        if (Interlocked.Exchange(ref _fault, null) is not { } fault)
        {
            return false;
        }

        bool hadEffect = await fault.HealAsync();
        await workload.AwaitRecoveryAsync(name);
        foreach (DatabaseServer server in Pair.Servers)
        {
            hadEffect |= server.Readers.Release();
        }

        return hadEffect;
    }

    private async Task<Fault> FailOverAsync(bool isSilent)
    {
        DatabaseServer old = Pair.Primary;
        await Pair.FailOverAsync(() =>
        {
            if (isSilent)
            {
                old.Readers.Drop();
                old.Readers.Current.Cut();
            }
        });
        await workload.AwaitRecoveryAsync($"{name}, promotion", down: old);
        return new($"{(isSilent ? "silence" : "crash")} {old.Name} and promote {Pair.Primary.Name}", async () =>
        {
            await Pair.RebuildStandbyAsync();
            old.Readers.Current.Heal();
            return true;
        });
    }

    private async Task<Fault> RotatePasswordAsync()
    {
        int refusedBefore = CountRefusedLogins();
        await Pair.RotatePasswordAsync();
        await Pair.TerminateAsync();
        return new("change the password before the secret files", async () =>
        {
            await workload.Gateway.WriteSecretsAsync();
            return CountRefusedLogins() > refusedBefore;
        });

        int CountRefusedLogins() => Pair.Servers.SelectMany(server => File.ReadLines(server.Process.LogFile))
            .Count(line => line.Contains("password authentication failed", StringComparison.Ordinal));
    }

    private async Task<Fault> TerminateAsync()
    {
        long terminated = 0;
        for (int i = 0; i < 10; i++)
        {
            terminated += await Pair.TerminateAsync();
            await Task.Delay(200);
        }

        return new("terminate the gateway's backends", async () => await Pair.TerminateAsync() + terminated > 0);
    }

    private async Task<Fault> DropAsync(bool blocksNew)
    {
        DatabaseRoute[] routes = [.. Pair.Servers.Select(server => server.Readers)];
        Array.ForEach(routes, route => route.Drop());
        if (blocksNew)
        {
            Array.ForEach(routes, route => route.Current.Cut());
        }
        else
        {
            await workload.AwaitRecoveryAsync($"{name}, new connections");
        }

        return new($"silently drop the gateway's connections{(blocksNew ? ", and hold new ones" : "")}", () =>
        {
            Array.ForEach(routes, route => route.Current.Heal());
            return Task.FromResult(false);
        });
    }

    private async Task<Fault> LagAsync(bool cutsLink)
    {
        if (cutsLink)
        {
            Pair.Primary.Replication.Drop();
        }
        else
        {
            await Pair.Standby.ExecuteAsync("SELECT pg_wal_replay_pause()");
        }

        return new($"{(cutsLink ? "cut the replication link" : "pause the replay")} of {Pair.Standby.Name}", async () =>
        {
            bool isBehind = await Pair.IsStandbyBehindAsync();
            Pair.Primary.Replication.Release();
            await Pair.Standby.ExecuteAsync("SELECT pg_wal_replay_resume()");
            return isBehind;
        });
    }

    /// <param name="HealAsync">Tells whether the fault had an effect, other than on dropped connections.</param>
    private sealed record Fault(string What, Func<Task<bool>> HealAsync);
}
