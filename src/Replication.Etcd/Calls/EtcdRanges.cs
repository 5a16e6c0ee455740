using Google.Protobuf;

namespace Replication.Etcd.Calls;

/// <summary>Translates etcd's <c>key</c> and <c>range_end</c>.</summary>
internal static class EtcdRanges
{
    /// <summary>Gets the range, or null if it is empty or inverted.</summary>
    public static KeyRange? Of(ByteString key, ByteString end) => end.Span switch
    {
        [] => key.IsEmpty ? null : KeyRange.Key(key.Memory),
        [0] => new KeyRange { From = key.Memory },
        _ => key.Span.SequenceCompareTo(end.Span) < 0 ? new KeyRange { From = key.Memory, To = end.Memory } : null,
    };
}
