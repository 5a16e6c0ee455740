namespace Replication.Kv;

/// <summary>The detail of <see cref="StoreError.NotMergeable"/>. The numbers are part of the format.</summary>
internal enum MergeRefusal
{
    None = 0,
    Condition = 1,
    Lease = 2,
    Read = 3,
    RegisterWrite = 4,
    CounterWrite = 5,
    SetWrite = 6,
    EtcdMode = 7,
    UniqueIndex = 8,
}
