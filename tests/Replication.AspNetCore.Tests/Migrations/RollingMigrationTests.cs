using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Recipes;

namespace Replication.AspNetCore.Tests.Migrations;

/// <summary>The manual's order of deploys, with each rollback, under load.</summary>
[Trait("Size", "Large")]
public sealed class RollingMigrationTests : Applications
{
    private const int Workers = 4;
    private const int CallsPerStep = 25;

    // Each worker owns some items, so it knows their values. All of them also deposit into one shared item.
    private readonly Dictionary<string, Saver>[] _owned =
        [.. Enumerable.Range(0, Workers).Select(_ => new Dictionary<string, Saver>())];
    private readonly Dictionary<Deploy, IHost> _running = [];
    private int _deposits;
    private int _step;

    private enum Deploy
    {
        Old,
        Add,
        Remove,
    }

    [Fact]
    public async Task Every_instance_sees_every_write_through_add_migrate_remove_and_their_rollbacks()
    {
        await using LocalStore store = await LocalStore.CreateInMemoryAsync();
        await new JsonCollection<OldSaver>(store, "savers/").AddAsync("shared", new("The Bank", 0));
        await RunAsync(store, Deploy.Old);

        await RunAsync(store, Deploy.Old, Deploy.Add);
        await RunAsync(store, Deploy.Old);
        await RunAsync(store, Deploy.Old, Deploy.Add);

        await RunAsync(store, Deploy.Add);
        await CheckMigratedAsync(Deploy.Add);
        await RunAsync(store, Deploy.Add, Deploy.Old);
        await RunAsync(store, Deploy.Old);
        await RunAsync(store, Deploy.Old, Deploy.Add);
        await RunAsync(store, Deploy.Add);
        await CheckMigratedAsync(Deploy.Add);
        await MigrationRecipes.MigrateAsync(Of<Saver>(Deploy.Add));

        await RunAsync(store, Deploy.Add, Deploy.Remove);
        await RunAsync(store, Deploy.Add);
        await RunAsync(store, Deploy.Add, Deploy.Remove);
        await RunAsync(store, Deploy.Remove);
        await CheckMigratedAsync(Deploy.Remove);
        await UntilAsync(async () =>
            !await store.EnumerateAsync("savers/").AnyAsync(item => item.Value.Span.IndexOf("\"name\""u8) >= 0));
        await StopAsync([.. _running.Values]);
    }

    private static OldSaver AsOld(Saver saver) => new($"{saver.FirstName} {saver.LastName}", saver.Balance);

    private static async Task WriteAsync<T>(JsonCollection<T> items, string id, T? before, T after, int how)
    {
        JsonItem<T>? read = await items.GetAsync(id);
        Assert.Equal(before, read is null ? default : read.Value);
        Assert.True(how switch
        {
            _ when read is null => (await items.AddAsync(id, after)).Succeeded,
            0 => (await items.UpdateAsync(id, _ => after)).Succeeded,
            1 => (await items.UpsertAsync(id, after)).Succeeded,

            // Two passes may each rewrite it since the read, which ends its ETag.
            2 => (await items.ReplaceAsync(id, after, read.ETag)).Succeeded
                || (await items.ReplaceAsync(id, after, "*")).Succeeded,
            _ => (await items.TransactAsync(async tx =>
            {
                _ = how == 3 ? await tx.GetAsync(items, id) : null;
                tx.Replace(items, id, after);
                return tx.Commit();
            })).Succeeded,
        });
    }

    private JsonCollection<T> Of<T>(Deploy deploy) =>
        _running[deploy].Services.GetRequiredService<JsonCollection<T>>();

    // Instances start and stop while those that stay are writing.
    private async Task RunAsync(IKeyValueStore store, params Deploy[] deploys)
    {
        IHost[] leaving = [.. _running.Where(each => !deploys.Contains(each.Key)).Select(each => each.Value)];
        foreach (Deploy deploy in deploys.Except(_running.Keys).ToArray())
        {
            _running[deploy] = Build("", (services, _) => Register(services.AddKeyedSingleton("bank", store), deploy));
            await _running[deploy].StartAsync();
        }

        _step++;
        await Task.WhenAll(
        [
            .. Enumerable.Range(0, Workers).Select(worker => Task.Run(() => WorkAsync(worker, deploys))),
            .. leaving.Select(host => host.StopAsync()),
        ]);
        Array.ForEach([.. _running.Keys.Except(deploys)], deploy => _running.Remove(deploy));

        static void Register(IServiceCollection services, Deploy deploy) => (deploy switch
        {
            Deploy.Add => MigrationRecipes.AddStep,
            Deploy.Remove => MigrationRecipes.RemoveStep,
            _ => (Action<IServiceCollection>)(all => all.AddJsonCollection<OldSaver>("bank", "savers/")),
        })(services);
    }

    private async Task WorkAsync(int worker, Deploy[] deploys)
    {
        Random random = new((_step * Workers) + worker);
        for (int call = 0; call < CallsPerStep; call++)
        {
            Deploy deploy = deploys[random.Next(deploys.Length)];
            string id = $"{worker}-{random.Next(4 + _step)}";
            Saver? before = _owned[worker].GetValueOrDefault(id);

            // The old shape cannot tell where a first name with a space ends.
            string first = deploy != Deploy.Old && random.Next(2) == 0 ? "Mary Ann" : $"F{_step}.{call}";
            Saver after = _owned[worker][id] = before is null || random.Next(3) == 0
                ? new(first, $"L{random.Next(3)}", before?.Balance ?? 0)
                : before with { Balance = before.Balance + 1 };
            if (deploy == Deploy.Old)
            {
                JsonCollection<OldSaver> savers = Of<OldSaver>(deploy);
                await WriteAsync(savers, id, before is null ? null : AsOld(before), AsOld(after), random.Next(5));
                await savers.UpdateAsync("shared", saver => saver with { Balance = saver.Balance + 1 });
            }
            else
            {
                await WriteAsync(Of<Saver>(deploy), id, before, after, random.Next(5));
                await Of<Saver>(deploy).UpdateAsync("shared", saver => saver with { Balance = saver.Balance + 1 });
            }

            Interlocked.Increment(ref _deposits);
        }
    }

    private async Task CheckMigratedAsync(Deploy deploy)
    {
        JsonCollection<Saver> savers = Of<Saver>(deploy);
        Dictionary<string, Saver> expected = _owned.SelectMany(each => each).ToDictionary();
        expected["shared"] = new("The", "Bank", _deposits);
        await UntilAsync(async () => (await savers.GetUpgradeProgressAsync()).IsComplete);

        Assert.Equal(
            expected, (await savers.GetPageAsync(1000)).Items.ToDictionary(item => item.Id, item => item.Value));
        savers.View.Indexes!.Waits.Limit = Patience;
        JsonPage<Saver> found = await savers.Index("by-last-name").GetPageAsync(["L1"]);
        Assert.Equal(
            expected.Where(each => each.Value.LastName == "L1").Select(each => each.Key).Order(StringComparer.Ordinal),
            found.Items.Select(item => item.Id));
    }
}
