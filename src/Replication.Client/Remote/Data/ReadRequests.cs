using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>Builds the read requests that stores and gateways share.</summary>
internal static class ReadRequests
{
    public static GetRequest Get(string group, ReadOnlyMemory<byte> key, in ReadConsistency level) => new()
    {
        Group = group,
        Key = ApiConversions.Wrap(key),
        Level = (Api.V1.ReadLevel)level.Level,
        Options = ReadConversions.OptionsOf(level),
        UseDefaultLevel = !level.IsSpecified,
    };

    public static RangeRequest Range(string group, RangeQuery query, in ReadConsistency level) => new()
    {
        Group = group,
        Query = query.ToApi(),
        Level = (Api.V1.ReadLevel)level.Level,
        Options = ReadConversions.OptionsOf(level),
        UseDefaultLevel = !level.IsSpecified,
    };

    public static ScanRequest Scan(
        string group, ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, in ReadConsistency level)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(limit);
        return new ScanRequest
        {
            Group = group,
            From = ApiConversions.Wrap(from),
            To = ApiConversions.Wrap(to),
            Limit = limit,
            Level = (Api.V1.ReadLevel)level.Level,
            Options = ReadConversions.OptionsOf(level),
            UseDefaultLevel = !level.IsSpecified,
        };
    }
}
