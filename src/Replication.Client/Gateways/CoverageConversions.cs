using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Gateways;

using ReadLevel = Replication.Grpc.Api.V1.ReadLevel;

/// <summary>Converts coverage. On the wire a status is one higher, so that an unset one does not mean success.
/// </summary>
internal static class CoverageConversions
{
    public static RangeCoverage ToApi(GatewayCoverage part) => new()
    {
        Keys = part.Range.ToApi(),
        Source = part.Source ?? "",
        Status = (RangeCoverage.Types.Status)(part.Status + 1),
        Served = part.Level is { } level
            ? new ResponseHeader { Level = (ReadLevel)level }.At(new(0, 0, part.Revision, default), part.Staleness)
            : null,
        Reason = part.Reason ?? "",
    };

    public static GatewayCoverage ToStore(RangeCoverage part)
    {
        var status = (GatewayCoverageStatus)(part.Status - 1);
        return new(part.Keys.ToStore(), part.Source, Enum.IsDefined(status) ? status : GatewayCoverageStatus.Missing)
        {
            Level = (Replication.ReadLevel?)part.Served?.Level,
            Revision = part.Served?.Revision ?? 0,
            Staleness = part.Served?.Staleness,
            Reason = part.Reason,
        };
    }
}
