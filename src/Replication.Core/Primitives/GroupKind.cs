namespace Replication;

/// <summary>What a group is.</summary>
public enum GroupKind
{
    /// <summary>A key-value store.</summary>
    KeyValueStore = 1,

    /// <summary>A replicated log.</summary>
    ReplicatedLog = 2,

    /// <summary>A state machine of the user's.</summary>
    StateMachine = 3,
}
