using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication;

namespace Recipes.Programs;

public static class IndexProgram
{
    public static async Task<string> RunAsync(string[] args)
    {
        // snippet: program
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
        builder.Services.AddReplicationNode(builder.Configuration.GetSection("Replication")).AddKeyValueStore("shop");
        builder.Services.AddJsonCollection<Member>("shop", "members/")
            .HasUniqueIndex<Member>("email", m => m.Email, ignoreCase: true)
            .HasIndex<Member>("by-city", m => m.City, m => m.Age);
        using IHost app = builder.Build();
        await app.StartAsync();

        var members = app.Services.GetRequiredService<JsonCollection<Member>>();
        await members.AddAsync("ada", new("ada@example.com", "London", 36));
        var second = await members.AddAsync("eve", new("ADA@example.com", "Paris", 20));
        var one = await members.Index("email").GetAsync(["ada@example.com"]);
        var adults = await members.Index("by-city").GetPageAsync(["London"], new() { From = 18 }, descending: true);

        string text = $"{second.Status} {second.IndexName}, {one!.Id}, {adults.Items.Count}";
        Console.WriteLine(text); // UniqueViolation email, ada, 1
        await app.StopAsync();
        // end
        return text;
    }

    // snippet: member
    public sealed record Member(string Email, string City, int Age);
    // end
}
