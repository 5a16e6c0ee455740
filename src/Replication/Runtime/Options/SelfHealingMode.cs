namespace Replication.Hosting;

/// <summary>Whether a node replaces dead voters and moves leaders by itself, in the groups that it leads.</summary>
public enum SelfHealingMode
{
    /// <summary>The node does neither, and other nodes move no leaders to it.</summary>
    Off,

    /// <summary>It logs what it would do and changes nothing.</summary>
    DryRun,

    /// <summary>It acts, and logs each action with its evidence.</summary>
    On,
}
