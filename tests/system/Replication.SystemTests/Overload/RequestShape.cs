using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace Replication.SystemTests.Overload;

/// <summary>A request that is encoded once, so that the test needs less processor time than the nodes.</summary>
internal sealed record RequestShape(MethodDescriptor Method, byte[] Body)
{
    /// <summary>Gets whether it may be sent to any store. A later field 1 replaces the group in the body.</summary>
    public bool IsForAnyStore { get; init; }

    /// <summary>Gets whether an idle cluster serves it.</summary>
    public bool IsLegal { get; init; } = true;

    /// <summary>Gets how often a client stream repeats it.</summary>
    public int Messages { get; init; } = 1;

    /// <summary>Gets the path on etcd's JSON gateway; null for gRPC.</summary>
    public string? JsonPath { get; init; }

    public bool IsEtcd => Method.File.Package == "etcdserverpb";

    public bool IsEndless => Method.Name is "Watch" or "WatchMany" or "Subscribe" or "ReadStream";

    public static RequestShape Of(ServiceDescriptor service, string method, IMessage request) =>
        new(service.FindMethodByName(method), request.ToByteArray());

    public override string ToString() => $"{JsonPath ?? Method.FullName} ({Body.Length} bytes)";
}
