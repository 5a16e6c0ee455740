namespace Replication.Storage.Engine.Spilling;

/// <summary>How much an entry has read and written so far.</summary>
internal enum EntrySize
{
    Small,

    /// <summary>At least <see cref="ApplyBudget.SmallBytes"/>.</summary>
    Large,

    /// <summary>At least <see cref="ApplyBudget.SpillBytes"/>.</summary>
    Huge,
}

/// <summary>Limits how many large entries a node applies at once, by blocking their workers. Thread-safe.</summary>
internal interface IApplyGate
{
    /// <summary>Waits a short time for a slot. A huge entry also keeps its slot as a large one.</summary>
    bool TryEnter(EntrySize size);

    void Exit(EntrySize size);

    /// <summary>Waits before the free disk space is measured again.</summary>
    void Pause();
}
