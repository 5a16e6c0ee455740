namespace Replication.Testing.Checkers;

/// <summary>The result of a check.</summary>
public enum Validity
{
    /// <summary>The checker reached a limit, or the history exercises too little.</summary>
    Unknown,

    /// <summary>The history satisfies the property.</summary>
    Valid,

    /// <summary>The history violates the property.</summary>
    Invalid,
}
