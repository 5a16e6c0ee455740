using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Calls;

/// <summary>The unary methods of <c>replication.v1.GeoLinks</c>.</summary>
internal static class LinkMethods
{
    public static readonly UnaryMethod<LinkRequest, LinkResponse> Locate =
        static (channel, request, options) => channel.Links.LocateAsync(request, options);

    public static readonly UnaryMethod<LinkRequest, LinkResponse> Exchange =
        static (channel, request, options) => channel.Links.ExchangeAsync(request, options);
}
