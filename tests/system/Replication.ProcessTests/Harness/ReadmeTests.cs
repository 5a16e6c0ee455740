using Harness.Drivers;
using Harness.Nemeses;
using Replication.Simulation.Bugs;

namespace Replication.ProcessTests.Harness;

public sealed class ReadmeTests
{
    private static readonly string[] Page = File.ReadAllLines(
        Path.Combine(SourceCopy.FindRepository(AppContext.BaseDirectory), "jepsen", "README.md"));

    [Fact]
    public void The_table_of_nemeses_says_what_each_driver_can_do()
    {
        string[] drivers = Cells(Page.Single(line => line.StartsWith("| `--nemesis` |", StringComparison.Ordinal)));
        string[][] rows = [.. Page.Where(line => line.StartsWith("| `", StringComparison.Ordinal)).Select(Cells)
            .Where(cells => cells.Length == drivers.Length && NemesisTable.Names.Contains(cells[0].Trim('`')))];

        Assert.Equal(NemesisTable.Names.Order(), rows.Select(cells => cells[0].Trim('`')).Order());
        Assert.Equal(DriverTable.Names.Order(), drivers.Skip(3).SelectMany(Names).Order());
        foreach (string[] cells in rows)
        {
            for (int i = 3; i < cells.Length; i++)
            {
                Assert.All(Names(drivers[i]), driver => Assert.Equal(
                    $"{cells[0]} {driver} {(NemesisTable.CanActOn(cells[0].Trim('`'), driver) ? "yes" : "no")}",
                    $"{cells[0]} {driver} {cells[i]}"));
            }
        }
    }

    private static string[] Cells(string line) => [.. line.Trim('|').Split('|').Select(cell => cell.Trim())];

    private static IEnumerable<string> Names(string cell) => cell.Split(", ").Select(name => name.Trim('`'));
}
