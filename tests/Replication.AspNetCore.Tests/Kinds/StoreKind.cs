namespace Replication.AspNetCore.Tests.Kinds;

/// <summary>The columns of the manual's table.</summary>
internal enum StoreKind
{
    Plain,
    Placed,
    Partitioned,
    Standby,
    Edge,
    ActiveActive,
    Federated,
}
