using System.Text;
using System.Text.Json.Serialization;

namespace Replication.Geo.Merging;

/// <summary>One cluster's replicated configuration of an active-active link.</summary>
/// <param name="Name">The link's name.</param>
/// <param name="Rules">The rules, of which the first match decides. They never change.</param>
/// <param name="MaxAbsence">How long a peer may leave a tombstone unacknowledged.</param>
/// <param name="Self">This cluster.</param>
/// <param name="Peers">The other clusters.</param>
internal sealed record Mesh(
    [property: JsonPropertyName("Name")] string Name,
    [property: JsonPropertyName("Rules")] MergeRule[] Rules,
    [property: JsonPropertyName("MaxAbsence")] TimeSpan MaxAbsence,
    [property: JsonPropertyName("Self")] MeshMember Self,
    [property: JsonPropertyName("Peers")] MeshMember[] Peers)
{
    public const int MaxPeers = 2;

    private KeyRange[]? _ranges;

    [JsonPropertyName("IsPaused")]
    public bool IsPaused { get; init; }

    [JsonIgnore]
    public bool IsWellFormed => this is { Name: { }, Rules: { }, Peers.Length: <= MaxPeers }
        && Rules.All(rule => rule?.Prefix is not null && Enum.IsDefined(rule.Type))
        && Peers.Append(Self).All(member => member?.Address?.Endpoints is not null);

    private KeyRange[] Ranges =>
        _ranges ??= Array.ConvertAll(Rules, rule => KeyRange.Prefix(Encoding.UTF8.GetBytes(rule.Prefix)));

    /// <summary>Gets how a key merges; null if it is local to this cluster.</summary>
    public MergeType? TypeOf(ReadOnlySpan<byte> key)
    {
        for (int i = 0; i < Rules.Length; i++)
        {
            if (key.StartsWith(Ranges[i].From.Span))
            {
                return Rules[i].Type;
            }
        }

        return null;
    }

    public bool Overlaps(KeyRange range) =>
        Ranges.Any(merged => merged.Contains(range.From.Span) || range.Contains(merged.From.Span));

    public MeshMember? Find(Guid? cluster) => Array.Find(Peers, peer => peer.Address.ClusterId == cluster);

    public Mesh Without(Guid cluster) =>
        this with { Peers = Array.FindAll(Peers, peer => peer.Address.ClusterId != cluster) };
}

/// <summary>A cluster of a mesh. It gets a new id each time it joins.</summary>
internal sealed record MeshMember(
    [property: JsonPropertyName("Id")] long Id,
    [property: JsonPropertyName("Address")] ClusterAddress Address);
