using Replication.Codecs;
using static Replication.Cluster.Placement.PlacementFields;

namespace Replication.Cluster.Placement;

/// <summary>What a node reports about its disk.</summary>
/// <param name="FreeBytes">The space above its reserve; negative below it.</param>
/// <param name="Sizes">Some of the groups that it leads. Later reports have the others.</param>
/// <param name="Copies">The replicas that it is receiving.</param>
internal sealed record SpaceReport(long FreeBytes, IReadOnlyList<GroupSize> Sizes, IReadOnlyList<CopyProgress> Copies)
{
    /// <summary>The largest amount in a report. Sums over all groups cannot overflow.</summary>
    public const long MaxBytes = 1L << 48;

    public static SpaceReport Read(ref StrictReader reader) => new(
        reader.ReadInRange(-MaxBytes, MaxBytes),
        ReadList(ref reader, static (ref r) => new GroupSize(ReadGroupId(ref r), ReadSize(ref r))),
        ReadList(ref reader, static (ref r) => new CopyProgress(ReadGroupId(ref r), ReadSize(ref r), ReadSize(ref r))));

    public void Write(ref StrictWriter writer)
    {
        writer.Write(FreeBytes);
        WriteList(ref writer, Sizes, static (ref w, size) => WriteNumbers(ref w, size.Group.Value, size.Bytes));
        WriteList(ref writer, Copies, static (ref w, copy) =>
            WriteNumbers(ref w, copy.Group.Value, copy.Bytes, copy.BytesPerSecond));
    }

    private static long ReadSize(ref StrictReader reader) => reader.ReadInRange(0, MaxBytes);
}

/// <summary>The size of one replica of a group.</summary>
internal sealed record GroupSize(GroupId Group, long Bytes);

/// <summary>How much of a replica has arrived, and its mean rate; 0 if that is not known yet.</summary>
internal sealed record CopyProgress(GroupId Group, long Bytes, long BytesPerSecond);
