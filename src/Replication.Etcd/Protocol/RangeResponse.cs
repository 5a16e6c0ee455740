namespace Replication.Etcd.Protocol;

internal sealed partial class RangeResponse
{
    public static ItemLayout Layout { get; } = new(
        KvsFieldNumber, KeyValue.KeyFieldNumber, KeyValue.ValueFieldNumber, Version: 0,
        KeyValue.CreateRevisionFieldNumber, KeyValue.ModRevisionFieldNumber, ChangeCount: KeyValue.VersionFieldNumber,
        KeyValue.LeaseFieldNumber);

    /// <summary>Gets what a node sends in place of <see cref="Kvs"/>. Generated code does not see it.</summary>
    public EncodedItems? Encoded { get; init; }
}
