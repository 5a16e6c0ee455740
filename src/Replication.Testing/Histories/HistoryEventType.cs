namespace Replication.Testing.Checkers;

/// <summary>The kind of a <see cref="HistoryEvent"/>, as in Jepsen.</summary>
public enum HistoryEventType
{
    /// <summary>The client began the operation.</summary>
    Invoke,

    /// <summary>The operation took effect, once, between its invocation and this event.</summary>
    Ok,

    /// <summary>The operation took no effect and never will.</summary>
    Fail,

    /// <summary>The outcome is unknown. The operation may take effect at any time after its invocation, or
    /// never.</summary>
    Info,
}
