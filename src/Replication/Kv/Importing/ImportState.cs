namespace Replication.Kv.Importing;

/// <summary>The numbers are stored.</summary>
internal enum ImportPhase
{
    None = 0,
    Clearing = 1,
    Staging = 2,
    Done = 3,
}

/// <summary>Why a step has no effect. It takes the place of the revision in the command's result.</summary>
internal enum ImportRefusal
{
    Malformed = -1,
    NotEmpty = -2,
    Linked = -3,
    Replaced = -4,
    TooManyLeases = -5,
}

/// <summary>The replicated state of a store's last import. With an id of 0, no run may continue it.</summary>
internal readonly record struct ImportState(ImportPhase Phase, long Id, long SourceId = 0, long SourceRevision = 0)
{
    /// <summary>Gets whether the import owns the staging key space.</summary>
    public bool IsActive => Phase is ImportPhase.Clearing or ImportPhase.Staging;

    public bool IsStaging(long id) => Phase == ImportPhase.Staging && Id == id;
}
