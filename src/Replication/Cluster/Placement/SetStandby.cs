using Replication.Codecs;
using static Replication.Cluster.Placement.PlacementFields;

namespace Replication.Cluster.Placement;

/// <summary>Replaces the cluster's standby record, if that has the version before this one. It is also the stored
/// form. Placement does not read it, but saves it, passes it on and recovers it with the rest of its state.</summary>
internal sealed record SetStandby(long Version, byte[] Record) : PlacementCommand
{
    public const byte Tag = 70;

    public static SetStandby Read(ref StrictReader reader) => new(ReadNumber(ref reader), reader.ReadBytesArray());

    public void Write(ref StrictWriter writer)
    {
        writer.Write(Version);
        writer.Write(Record.AsSpan());
    }
}
