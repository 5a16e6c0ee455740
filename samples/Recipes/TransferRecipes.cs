using Replication;

namespace Recipes;

public static class TransferRecipes
{
    public static async Task CopyUsersAsync(IKeyValueStore source, IKeyValueStore target)
    {
        // snippet: copy
        await using FileStream file = File.Create("users.jsonl");
        await source.ExportAsync(file, new() { Range = KeyRange.Prefix("users/") });

        file.Position = 0;
        var result = await target.ImportAsync(file);
        Console.WriteLine($"Imported {result.Imported} of {result.Records} keys");
        // end
    }
}
