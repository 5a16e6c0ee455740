using Replication.Codecs;
using Replication.Geo.State;
using Replication.Primitives;

namespace Replication.Cluster.Record;

/// <summary>The last fields of a removal with a history, and of a rename.</summary>
internal static class DeletionCodec
{
    // The end of the year 9999, in Unix milliseconds.
    private const long MaxTime = 253_402_300_799_999;

    /// <summary>Writes one list: the number of history ids, those ids, and each segment's id and start.</summary>
    public static void WriteHistory(ref StrictWriter writer, DeletedHistory history) => NumberList.Write(
        ref writer,
        [history.Ids.Length, .. history.Ids, .. history.Segments.SelectMany(each => new[] { each.Id, each.After })]);

    public static DeletedHistory ReadHistory(ref StrictReader reader)
    {
        if (NumberList.Read(ref reader) is not [> 0 and long count, .. long[] rest] || count > rest.Length
            || (rest.Length - count) % 2 != 0)
        {
            throw CatalogCodec.Malformed("a bad history");
        }

        DeletedHistory history = new(
            rest[..(int)count], [.. rest[(int)count..].Chunk(2).Select(pair => new HistorySegment(pair[0], pair[1]))]);
        return history.IsWellFormed ? history : throw CatalogCodec.Malformed("a bad history");
    }

    /// <summary>Writes the former name, and a list that has the times and epochs if the new name is a kept one.
    /// </summary>
    public static void WriteRename(ref StrictWriter writer, CatalogChange rename)
    {
        writer.WriteText(rename.RenamedFrom!);
        long[] numbers = rename.Kept is { } kept ? [kept.Since, kept.Until, kept.ClusterEpoch, kept.HighestEpoch] : [];
        NumberList.Write(ref writer, numbers);
    }

    public static CatalogChange ReadRename(ref StrictReader reader, CatalogChange change)
    {
        string former = reader.ReadString() is { Length: > 0 and <= 128 } text
            ? text
            : throw CatalogCodec.Malformed("a bad name");
        return change with
        {
            RenamedFrom = former,
            Kept = NumberList.Read(ref reader) switch
            {
                [] => null,
                [>= 0 and long since, >= 0 and long until, long clusterEpoch, >= 0 and <= ushort.MaxValue and long own]
                    when Math.Max(since, until) <= MaxTime =>
                    new KeptState(PartitionName.StoreOf(former), since, until, clusterEpoch, (int)own),
                _ => throw CatalogCodec.Malformed("a bad kept copy"),
            },
        };
    }
}
