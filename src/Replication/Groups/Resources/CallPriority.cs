namespace Replication.Groups.Resources;

/// <summary>How much of a <see cref="CallAllowance"/> a call may fill, in eighths.</summary>
internal enum CallPriority
{
    /// <summary>Streams and watches, which may stay for ever.</summary>
    Stream = 6,

    /// <summary>Calls that end by themselves.</summary>
    Ordinary = 7,

    /// <summary>Lease renewals, releases, health and status.</summary>
    Essential = 8,
}
