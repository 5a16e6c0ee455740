using System.Globalization;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>The kinds of action, most urgent first.</summary>
internal enum HealingGoal
{
    ReplaceVoter,
    LeaveSlowNode,
    BalanceLeaders,
}

/// <summary>What self-healing wants to do in one group, and why.</summary>
/// <param name="Goal">The kind of action.</param>
/// <param name="Action">The action for the log, as a verb phrase.</param>
/// <param name="Evidence">The observations that call for it.</param>
internal sealed record Decision(HealingGoal Goal, string Action, string Evidence)
{
    /// <summary>Gets why the action is not possible; null if it is. It has no figures that change over time, so that
    /// equal obstacles can be logged once.</summary>
    public string? Obstacle { get; init; }

    /// <summary>Gets the spare to promote, or the next leader.</summary>
    public NodeId Target { get; init; }

    /// <summary>Gets the members after a replacement; null for a move of leadership.</summary>
    public RaftMember[]? Members { get; init; }

    public static string Seconds(TimeSpan time) =>
        string.Create(CultureInfo.InvariantCulture, $"{time.TotalSeconds:0.#} s");

    public static string Milliseconds(TimeSpan time) =>
        string.Create(CultureInfo.InvariantCulture, $"{time.TotalMilliseconds:0.#} ms");
}
