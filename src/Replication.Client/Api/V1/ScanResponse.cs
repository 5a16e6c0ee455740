namespace Replication.Grpc.Api.V1;

internal sealed partial class ScanResponse
{
    public static ItemLayout Layout { get; } = new(
        ItemsFieldNumber, ScanItem.KeyFieldNumber, ScanItem.ValueFieldNumber, ScanItem.VersionFieldNumber,
        ScanItem.CreateRevisionFieldNumber, ScanItem.ModRevisionFieldNumber, ScanItem.ChangeCountFieldNumber,
        ScanItem.LeaseIdFieldNumber);

    /// <summary>Gets what a node sends in place of <see cref="Items"/>. Generated code does not see it.</summary>
    public EncodedItems? Encoded { get; init; }

    /// <summary>Gets the last key of a page that is not empty.</summary>
    public ReadOnlyMemory<byte> LastKey => Encoded?.LastKey ?? Items[^1].Key.Memory;

    /// <summary>Gets what the items count against the size of a page.</summary>
    public long PageBytes => Encoded?.PageBytes
        ?? Items.Sum(item => (long)item.Key.Length + item.Value.Length + KeyValuePage.ItemOverheadBytes);
}
