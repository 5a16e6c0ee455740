namespace Replication.Kv.Shell;

/// <summary>The size of what a read returns.</summary>
/// <param name="Bytes">About as many bytes as it has in a message.</param>
/// <param name="Items">The keys and operations in it, each of which takes several objects.</param>
internal readonly record struct ResultSize(long Bytes, long Items)
{
    public static ResultSize operator +(ResultSize left, ResultSize right) =>
        new(left.Bytes + right.Bytes, left.Items + right.Items);
}
