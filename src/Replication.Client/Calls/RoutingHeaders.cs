using Google.Protobuf;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Calls;

/// <summary>The metadata of calls to placed groups.</summary>
internal static class RoutingHeaders
{
    /// <summary>Marks a request from another node: <see cref="ForCaller"/> or <see cref="ForHost"/>.</summary>
    public const string Forwarded = "replication-forwarded";
    public const string ForCaller = "caller";
    public const string ForHost = "host";

    /// <summary>The certificate that the forwarding node has verified, in Base64.</summary>
    public const string Certificate = "replication-caller-certificate";

    /// <summary>A <see cref="GroupRoute"/> in a response.</summary>
    public const string Route = "replication-route-bin";

    public static string Encode(GroupRoute route) => route.ToByteString().ToBase64();

    /// <summary>Reads a route; null if it is malformed. A proxy may have removed the padding.</summary>
    public static GroupRoute? Decode(string text)
    {
        try
        {
            return GroupRoute.Parser.ParseFrom(Convert.FromBase64String(text.PadRight((text.Length + 3) & ~3, '=')));
        }
        catch (Exception e) when (e is FormatException or InvalidProtocolBufferException)
        {
            return null;
        }
    }
}
