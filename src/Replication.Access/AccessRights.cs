namespace Replication.Access;

/// <summary>What a principal may do. No right implies another.</summary>
[Flags]
internal enum AccessRights
{
    /// <summary>Nothing.</summary>
    None = 0,

    /// <summary>Get, scan, count, watch and compare.</summary>
    Read = 1,

    /// <summary>Put, delete and use leases.</summary>
    Write = 2,

    /// <summary>Operate a store: compaction, membership, links and backups.</summary>
    Admin = 4,
}
