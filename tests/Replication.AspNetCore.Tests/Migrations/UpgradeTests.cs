using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Recipes;
using Replication.AspNetCore.Tests.Values;

namespace Replication.AspNetCore.Tests.Migrations;

/// <summary>The shape before the manual's migration.</summary>
internal sealed record OldSaver(string Name, int Balance);

/// <summary>What upgrades do in reads and writes.</summary>
public sealed class UpgradeTests : StoredJson
{
    private JsonCollection<OldSaver> Old => Items<OldSaver>();

    private JsonCollection<Saver> New => Items<Saver>().WithUpgrade("split", Names.Split, Names.Join);

    private JsonCollection<Saver> Last => Items<Saver>().WithUpgrade("split", Names.Split, removes: ["name"]);

    [Fact]
    public async Task Every_read_sees_the_new_shape_and_an_old_instances_later_edit()
    {
        await New.AddAsync("1", new("Ada", "Byron", 1));
        string start = (await New.WatchAsync().FirstAsync()).ContinuationToken;
        await Old.UpdateAsync("1", saver => saver with { Name = "Ada King" });
        Saver expected = new("Ada", "King", 1);
        JsonCollection<Saver> savers = New;

        Assert.Equal(expected, (await savers.GetAsync("1"))!.Value);
        Assert.Equal(expected, (await savers.GetManyAsync(["1"])).Items[0].Value);
        Assert.Equal(expected, (await savers.GetPageAsync()).Items[0].Value);
        Assert.Equal(expected, (await savers.WatchAsync(start).SelectMany(each => each.Changes).FirstAsync()).Value);
        await savers.TransactAsync(async tx =>
        {
            Assert.Equal(expected, (await tx.GetAsync(savers, "1"))!.Value);
            tx.Replace(savers, "1", expected with { FirstName = "A. A." });
            Assert.Equal("A. A.", (await tx.GetAsync(savers, "1"))!.Value.FirstName);
            return tx.Abort();
        });
        Assert.Equal(expected, (await savers.UpdateAsync("1", same => same)).Item!.Value);
    }

    [Fact]
    public async Task A_second_run_keeps_what_the_old_members_cannot_express_until_they_change()
    {
        await New.AddAsync("1", new("Mary Ann", "Smith", 0));
        await Old.UpdateAsync("1", saver => saver with { Balance = 1 });
        await New.UpgradeItemsAsync();
        await Old.UpsertAsync("1", new("Mary Ann Smith", 2));
        Assert.Equal(new("Mary Ann", "Smith", 2), (await New.GetAsync("1"))!.Value);

        await Old.UpsertAsync("1", new("Mary Jones", 3));
        Assert.Equal(new("Mary", "Jones", 3), (await New.GetAsync("1"))!.Value);
    }

    [Fact]
    public async Task Three_versions_see_each_others_writes()
    {
        JsonCollection<Renamed> third = Items<Renamed>().WithUpgrade("split", Names.Split, Names.Join).WithUpgrade(
            "initial", json => json["initial"] = ((string?)json["firstName"])?[..1], _ => { });
        await Old.AddAsync("1", new("Ada Byron", 0));
        await third.UpdateAsync("1", saver => saver with { Initial = "Lady " + saver.Initial });

        await New.UpdateAsync("1", saver => saver with { LastName = "King" });
        await Old.UpdateAsync("1", saver => saver with { Balance = 1 });
        Assert.Equal(new("Ada", "King", "Lady A"), (await third.GetAsync("1"))!.Value);

        await New.UpdateAsync("1", saver => saver with { FirstName = "Eve" });
        Assert.Equal(new("Eve", "King", "E"), (await third.GetAsync("1"))!.Value);
    }

    [Fact]
    public async Task A_first_value_needs_no_downgrade()
    {
        var priced = Items<Priced>().WithUpgrade("currency", json => json.TryAdd("currency", "EUR"));
        await Old.AddAsync("1", new("tea", 1));
        Assert.Equal("EUR", (await priced.GetAsync("1"))!.Value.Currency);

        await priced.UpdateAsync("1", item => item with { Currency = "USD" });
        await Old.UpsertAsync("1", new("tea", 2));
        Assert.Equal(new("tea", 2, "USD"), (await priced.GetAsync("1"))!.Value);
    }

    [Fact]
    public async Task A_function_that_copies_an_old_member_only_once_is_refused()
    {
        await Old.AddAsync("1", new("Ada", 1));

        await RefusedAsync(json => json["firstName"] ??= json["name"]?.DeepClone());
        await RefusedAsync(json => json.TryAdd("firstName", json["name"]!.ToString()));
        await RefusedAsync(json =>
        {
            json["lastName"] = json["name"]?.DeepClone();
            json["firstName"] ??= json["name"]?.DeepClone();
        });

        Task RefusedAsync(Action<JsonObject> upgrade) => AssertRefusedAsync<NotSupportedException>(
            "computes 'firstName'", () => Items<Saver>().WithUpgrade("a", upgrade).GetAsync("1"));
    }

    [Fact]
    public async Task A_first_value_may_come_from_a_member_that_stays_or_stand_beside_an_assigned_one()
    {
        await Old.AddAsync("1", new("Ada", 7));

        Assert.Equal("7", await LastNameAsync(json => json["lastName"] ??= json["balance"]!.ToString()));
        Assert.Equal(36, (await LastNameAsync(json => json["lastName"] ??= Guid.NewGuid().ToString())).Length);
        Assert.Equal("unknown", await LastNameAsync(json =>
        {
            json["firstName"] = json["name"]!.ToString();
            json["lastName"] ??= "unknown";
        }));

        async Task<string> LastNameAsync(Action<JsonObject> upgrade) =>
            (await Items<Saver>().WithUpgrade("a", upgrade).GetAsync("1"))!.Value.LastName;
    }

    [Fact]
    public async Task A_corrected_function_repairs_what_the_faulty_one_stored()
    {
        await Old.AddAsync("1", new("Ada Byron", 1));
        await Items<Saver>().WithUpgrade("split", json => json["firstName"] = json["nam"]?.DeepClone(), Names.Join)
            .UpgradeItemsAsync();

        Assert.Equal(new("Ada", "Byron", 1), (await New.GetAsync("1"))!.Value);
        Assert.Equal(1, (await New.UpgradeItemsAsync()).Upgraded);
        Assert.Contains("'lastName':'Byron'", await StoredAsync());
    }

    [Fact]
    public async Task An_old_member_that_is_cleared_or_missing_from_removes_is_still_read()
    {
        await New.AddAsync("1", new("Ada", "King", 1));
        await Old.UpsertAsync("1", new(null!, 1));
        Assert.Equal(new("", "", 1), (await New.GetAsync("1"))!.Value);

        await PutAsync("{'name':'Ada Byron'}");
        JsonCollection<Saver> mistyped = Items<Saver>().WithUpgrade("split", Names.Split, removes: ["nam"]);
        Assert.Equal(new("Ada", "Byron", 0), (await mistyped.GetAsync("1"))!.Value);
    }

    [Fact]
    public async Task A_write_that_would_leave_old_members_stale_or_lose_new_ones_is_refused()
    {
        JsonCollection<Saver> oneWay = Items<Saver>().WithUpgrade("split", Names.Split);
        await Old.AddAsync("1", new("Ada Byron", 1));
        Assert.True((await oneWay.UpsertAsync("1", new("Ada", "Byron", 2))).Succeeded);

        await RefusedAsync("'lastName'", () => oneWay.UpdateAsync("1", saver => saver with { LastName = "King" }));
        await RefusedAsync("'firstName'", () => oneWay.AddAsync("2", new("A", "B", 0)));
        await RefusedAsync("does not set", () => Items<Saver>()
            .WithUpgrade("split", Names.Split, json => json["nam"] = json["lastName"]?.DeepClone())
            .UpdateAsync("1", saver => saver with { LastName = "King" }));
        await RefusedAsync("pass a downgrade", () => Items<Saver>()
            .WithUpgrade("split", json => json["firstName"] = json["name"]!.ToString())
            .AddAsync("2", new("A", "B", 0)));
        await RefusedAsync("each time", () => Old
            .WithUpgrade("cents", json => json["balance"] = 100 * (int)json["balance"]!).UpdateAsync("1", all => all));
        await RefusedAsync("still stores", () => Old
            .WithUpgrade("split", Names.Split, removes: ["name"]).UpdateAsync("1", all => all));
        await RefusedAsync("removes 'name'", () => Old.WithUpgrade("a", json => json.Remove("name")).GetAsync("1"));
        await RefusedAsync("JSON type", () => Old.WithUpgrade("a", json => json["name"] = 1).GetAsync("1"));
        await RefusedAsync("'sets'", () => Old.WithUpgrade("a", json => json["x"] = 1, sets: ["y"]).GetAsync("1"));

        Task RefusedAsync(string text, Func<Task> call) => AssertRefusedAsync<NotSupportedException>(text, call);
    }

    [Fact]
    public async Task The_remove_step_drops_old_members_and_never_computes_from_their_absence()
    {
        await PutAsync("{'name':'Ada Byron','lines':[{'price':1,'cents':100},{'cents':5}]}");
        JsonCollection<Saver> last = Last.WithUpgrade("cents", _ => { }, removes: ["lines.price"]);

        Assert.Equal(1, (await last.UpgradeItemsAsync()).Upgraded);
        Assert.StartsWith("{'lines':[{'cents':100},{'cents':5}],'firstName':'Ada','last", await StoredAsync());

        await PutAsync("{'firstName':'Ada','lastName':'King'}");
        JsonCollection<Saver> unguarded =
            Items<Saver>().WithUpgrade("split", json => json["lastName"] = json["name"]!.ToString(), removes: ["name"]);
        Assert.Equal("King", (await unguarded.GetAsync("1"))!.Value.LastName);
    }

    [Fact]
    public async Task Names_match_in_any_case_and_types_that_hold_any_member_do_not_get_the_mark()
    {
        await PutAsync("{'Name':'Ada Byron','map':{'a':1,'A':2}}");
        JsonCollection<Open> open = Items<Open>().WithUpgrade("split", Names.Split, Names.Join);

        await open.UpdateAsync("1", saver => saver with { LastName = "King" });

        Assert.Equal(["Name", "map"], (await open.GetAsync("1"))!.Value.Rest!.Keys);
        Assert.Equal("Ada King", (await Old.GetAsync("1"))!.Value.Name);
        await PutAsync("{'map':{'a':1,'A':2}}");
        var sum = Items<JsonElement>().WithUpgrade("sum", json => json["sum"] = json["map"]!.AsObject().Count);
        Assert.Equal(2, (await sum.GetAsync("1"))!.Value.GetProperty("sum").GetInt32());
    }

    [Theory]
    [InlineData("{'name':7}")]
    [InlineData("[]")]
    [InlineData("{'name':")]
    public async Task An_item_on_which_the_function_fails_is_unreadable_and_can_be_replaced(string json)
    {
        await PutAsync(json);

        await AssertRefusedAsync<JsonException>("'c/1'", () => New.GetAsync("1"));
        UpgradeProgress progress = await New.UpgradeItemsAsync();
        Assert.Equal((false, 1, json), (progress.IsComplete, progress.Failed, await StoredAsync()));
        Assert.Contains("'c/1'", progress.LastError);

        await New.UpsertAsync("1", new("Ada", "King", 0));
        Assert.Equal(new() { IsComplete = true, Checked = 1 }, await New.UpgradeItemsAsync());
    }

    [Fact]
    public async Task A_bad_declaration_fails_at_once()
    {
        Assert.Throws<ArgumentException>(() => Old.WithUpgrade("a,b", Names.Split));
        Assert.Throws<ArgumentException>(() => New.WithUpgrade("split", Names.Split));
        Assert.Throws<ArgumentException>(() => Old.WithUpgrade("a", Names.Split, removes: ["a..b"]));
        Assert.Throws<ArgumentException>(() => Old.WithUpgrade("a", Names.Split, Names.Join, removes: ["name"]));
        Assert.Throws<InvalidOperationException>(() => new ServiceCollection().Upgrade("a", Names.Split));
        Assert.Throws<ArgumentOutOfRangeException>(() => new JsonCollectionOptions { UpgradesPerSecond = 0 });
        await Assert.ThrowsAsync<InvalidOperationException>(() => Old.UpgradeItemsAsync());
    }

    private sealed record Renamed(string FirstName, string LastName, string Initial);

    private sealed record Priced(string Name, int Balance, string Currency);

    private sealed record Open(string FirstName, string LastName)
    {
        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Rest { get; set; }
    }
}
