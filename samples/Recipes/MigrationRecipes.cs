using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using Replication;

namespace Recipes;

public static class MigrationRecipes
{
    public static void AddStep(IServiceCollection services)
    {
        // snippet: add
        services.AddJsonCollection<Saver>("bank", "savers/")
            .Upgrade("split-name", Names.Split, downgrade: Names.Join, sets: ["firstName", "lastName"])
            .HasIndex<Saver>("by-last-name", saver => saver.LastName);
        // end
    }

    public static async Task MigrateAsync(JsonCollection<Saver> savers)
    {
        UpgradeProgress progress = await savers.UpgradeItemsAsync();
        if (!progress.IsComplete)
        {
            throw new InvalidOperationException($"{progress.Failed} items failed. {progress.LastError}");
        }
    }

    public static void RemoveStep(IServiceCollection services)
    {
        // snippet: remove
        services.AddJsonCollection<Saver>("bank", "savers/")
            .Upgrade("split-name", Names.Split, sets: ["firstName", "lastName"], removes: ["name"])
            .HasIndex<Saver>("by-last-name", saver => saver.LastName);
        // end
    }
}

// snippet: functions
// The previous version was Saver(string Name, int Balance).
public sealed record Saver(string FirstName, string LastName, int Balance);

public static class Names
{
    public static void Split(JsonObject json)
    {
        string[] parts = ((string?)json["name"] ?? "").Split(' ', 2);
        json["firstName"] = parts[0];
        json["lastName"] = parts.ElementAtOrDefault(1) ?? "";
    }

    public static void Join(JsonObject json) =>
        json["name"] = $"{(string?)json["firstName"]} {(string?)json["lastName"]}".Trim();
}
// end
