using System.CommandLine;
using KvProcesses.Processes;
using Replication.FederatedReads;
using Replication.Federation;
using Replication.TestSupport;
using Replication.Tooling;

Option<int> rows = Symbols.Number("--rows", "Rows of each table.", 1_000, 10_000_000, 50_000);
Option<int> passes = Symbols.Number("--passes", "Passes of each load.", 1, 1_000, 15);
Option<string> keys = Symbols.Choice("--keys", "The type of the key.", ["all", "integer", "uuid", "text"], "all");
RootCommand command = new("Compares a federated reader over PostgreSQL with Npgsql.") { rows, passes, keys };
command.SetAction(line => RunAsync(line.GetValue(rows), line.GetValue(passes), line.GetRequiredValue(keys)));
return CommandRunner.Run(command, args);

static async Task<int> RunAsync(int rows, int passes, string keys)
{
    try
    {
        using TemporaryDirectory directory = new("federated-reads");
        await using PostgreSqlProcess server = new(Path.Combine(directory.Path, "postgresql.log"));
        await server.CreateAsync();
        Comparison.PrintHeading();
        foreach (SqlKeyType type in Enum.GetValues<SqlKeyType>()
            .Where(type => keys == "all" || keys.Equals($"{type}", StringComparison.OrdinalIgnoreCase)))
        {
            await using OrderTable table = new($"Host=127.0.0.1;Port={server.Port};Username=postgres", type);
            await table.FillAsync(rows);
            await new Comparison(table, passes).RunAsync();
        }

        return 0;
    }
    catch (InvalidOperationException e)
    {
        await Console.Error.WriteLineAsync(e.Message);
        return 3;
    }
}
