namespace Harness.Operations.Clients;

/// <summary>What clients may notice of a step. Each level includes those before it.</summary>
internal enum Impact
{
    /// <summary>No call fails.</summary>
    None,

    /// <summary>A held lock is lost.</summary>
    Locks,

    /// <summary>Calls fail.</summary>
    Outage,

    /// <summary>A new history begins without some acknowledged writes.</summary>
    Loss,
}
