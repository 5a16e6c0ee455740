namespace Harness.Kill;

/// <summary>Who is killed when, while the members change; in the order of the rounds.</summary>
internal enum KillAim
{
    /// <summary>The leader, in a joint configuration.</summary>
    JointLeader,

    /// <summary>The new node, while it has a part of a snapshot.</summary>
    Receiver,

    /// <summary>The node that sends it that snapshot.</summary>
    Sender,

    /// <summary>The new node, while it installs the whole snapshot.</summary>
    Installer,

    /// <summary>All nodes, in a joint configuration.</summary>
    JointAll,

    /// <summary>All nodes, while the new one has a part of a snapshot.</summary>
    TransferAll,
}

/// <summary>What an aimed kill came to.</summary>
/// <param name="Aim">Its aim.</param>
/// <param name="Change">The change that was under way.</param>
/// <param name="IsHit">Whether it came when it should, with writes under way.</param>
/// <param name="WasMade">Whether the cluster ended the change with the new voters, without being asked again.</param>
/// <param name="Objection">What is wrong with the members after it; null if nothing is.</param>
internal sealed record AimedKill(KillAim Aim, string Change, bool IsHit, bool WasMade, string? Objection)
{
    public override string ToString() =>
        $"{Aim} {(IsHit ? "hit" : "missed")} in {Change}, which left the {(WasMade ? "new" : "old")} voters";
}
