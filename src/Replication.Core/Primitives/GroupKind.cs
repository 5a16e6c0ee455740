namespace Replication;

/// <summary>The kind of a group.</summary>
public enum GroupKind
{
    /// <summary>A key-value store.</summary>
    KeyValueStore = 1,

    /// <summary>A replicated log.</summary>
    ReplicatedLog = 2,

    /// <summary>A custom state machine.</summary>
    StateMachine = 3,
}
