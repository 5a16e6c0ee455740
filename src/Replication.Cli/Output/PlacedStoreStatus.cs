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
    /// <summary>Gets the groups whose leader did not respond.</summary>
    public string[] Unavailable { get; init; } =
        [.. Groups.Where(group => group.Status.Role != GroupStatus.Types.Role.Leader).Select(g => g.Status.Group)];

    // A partial sum would make an unavailable partition look empty.
    private long? KeyCount => Groups.All(group => group.HasKeyCount) ? Groups.Sum(group => group.KeyCount) : null;

    private long? DataBytes => Groups.All(group => group.HasDataBytes) ? Groups.Sum(group => group.DataBytes) : null;

    public static PlacedStoreStatus[] Of(Survey survey, string? name) =>
    [
        .. survey.Groups.Where(group => group.Members.Placed && Survey.Matches(group, name)).GroupBy(Survey.StoreOf)
            .Select(store => new PlacedStoreStatus(
                store.Key, [.. store],
                store.Count(group => survey.Placement.Moves.Any(move => move.Group == group.Status.Group)))),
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
                    store.Name, $"{store.Groups.Length}", $"{store.Groups.Length - store.Unavailable.Length}",
                    $"{store.Moving}", $"{store.KeyCount}", store.DataBytes is { } bytes ? Amounts.Bytes(bytes) : "",
                }));
        }
    }

    public JsonObject ToJson() => new()
    {
        ["store"] = Name,
        ["partitions"] = Groups.Length,
        ["unavailable"] = Unavailable.ToJsonArray(),
        ["moving"] = Moving,
        ["keyCount"] = KeyCount,
        ["dataBytes"] = DataBytes,
    };
}
