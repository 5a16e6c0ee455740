namespace Replication;

/// <summary>Which gaps a gateway may leave in a result.</summary>
public enum GatewayPartialResults
{
    /// <summary>None: an incomplete read fails.</summary>
    Fail = 0,

    /// <summary>Mounts that are not required may be missing.</summary>
    AllowOptional = 1,

    /// <summary>Any mount may be missing.</summary>
    AllowAny = 2,

    /// <summary>A mount may be served below the requested level.</summary>
    AllowStale = 3,
}
