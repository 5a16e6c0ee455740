using System.Text.Json.Nodes;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Doctor;
using Replication.Grpc.Surveys;

namespace Replication.Cli.Output;

/// <summary>The state of a placed store or log over all its partitions.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Groups">The newest view of each partition.</param>
/// <param name="Moving">How many of them have a move in progress.</param>
internal sealed record PlacedStoreStatus(string Name, GroupReport[] Groups, int Moving)
{
    /// <summary>Gets the groups that have no working leader.</summary>
    public string[] Unavailable { get; init; } = [];

    /// <summary>Gets the groups whose leader may be a node that sent no report.</summary>
    public string[] Unchecked { get; init; } = [];

    private string Available => $"{Groups.Length - Unavailable.Length - Unchecked.Length}"
        + (Unchecked is [] ? "" : $" ({Unchecked.Length} not checked)");

    // A partial sum would make an unavailable partition look empty.
    private long? KeyCount => Groups.All(group => group.HasKeyCount) ? Groups.Sum(group => group.KeyCount) : null;

    private long? DataBytes => Groups.All(group => group.HasDataBytes) ? Groups.Sum(group => group.DataBytes) : null;

    public static PlacedStoreStatus[] Of(Survey survey, string? name) =>
    [
        .. survey.Groups.Where(group => group.Members.Placed && Survey.Matches(group, name)).GroupBy(Survey.StoreOf)
            .Select(store => Of(survey, store)),
    ];

    public static void Write(PlacedStoreStatus[] stores)
    {
        if (stores.Length > 0)
        {
            Console.WriteLine();
            Terminal.WriteTable(
                ["Store", "Partitions", "Available", "Moving", "Keys", "Size"],
                stores.Select(store => new[]
                {
                    store.Name, $"{store.Groups.Length}", store.Available,
                    $"{store.Moving}", $"{store.KeyCount}", store.DataBytes is { } bytes ? Amounts.Bytes(bytes) : "",
                }));
        }
    }

    public JsonObject ToJson() => new()
    {
        ["store"] = Name,
        ["partitions"] = Groups.Length,
        ["unavailable"] = Unavailable.ToJsonArray(),
        ["unchecked"] = Unchecked.ToJsonArray(),
        ["moving"] = Moving,
        ["keyCount"] = KeyCount,
        ["dataBytes"] = DataBytes,
    };

    private static PlacedStoreStatus Of(Survey survey, IGrouping<string, GroupReport> store)
    {
        ILookup<bool?, string> byLeader = store.ToLookup(survey.IsLed, group => group.Status.Group);
        int moving = store.Count(group => survey.Placement.Moves.Any(move => move.Group == group.Status.Group));
        return new(store.Key, [.. store], moving)
        {
            Unavailable = [.. byLeader[false]],
            Unchecked = [.. byLeader[null]],
        };
    }
}
