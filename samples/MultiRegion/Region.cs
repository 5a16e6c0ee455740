namespace MultiRegion;

/// <summary>A region with a cluster of one node. Its name is also its service and its volume in compose.yaml.</summary>
internal sealed record Region(string Name, int Index)
{
    public static readonly Region East = new("east", 0);
    public static readonly Region West = new("west", 1);

    /// <summary>The arbiter. The others run the order service.</summary>
    public static readonly Region North = new("north", 2);

    public static readonly Region[] All = [East, West, North];
}
