namespace MultiRegion;

/// <summary>A server process. Its name is also its service and its volume in compose.yaml.</summary>
internal sealed record Node(string Name, string Region, string Cluster, int Id)
{
    public static readonly Node StretchedEast = new("stretched-east", "east", "stretched", 1);
    public static readonly Node StretchedWest = new("stretched-west", "west", "stretched", 2);
    public static readonly Node StretchedNorth = new("stretched-north", "north", "stretched", 3);
    public static readonly Node East = new("east", "east", "east", 1);
    public static readonly Node West = new("west", "west", "west", 1);
    public static readonly Node[] All = [StretchedEast, StretchedWest, StretchedNorth, East, West];
}
