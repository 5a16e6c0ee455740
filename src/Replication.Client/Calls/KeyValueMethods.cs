using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Calls;

/// <summary>The unary methods of the KeyValue stub, as values that the retry loop can call on any channel.</summary>
internal static class KeyValueMethods
{
    public static readonly UnaryMethod<GetRequest, GetResponse> Get =
        static (channel, request, options) => channel.KeyValue.GetAsync(request, options);

    public static readonly UnaryMethod<ScanRequest, ScanResponse> Scan =
        static (channel, request, options) => channel.KeyValue.ScanAsync(request, options);

    public static readonly UnaryMethod<OpenSessionRequest, OpenSessionResponse> OpenSession =
        static (channel, request, options) => channel.KeyValue.OpenSessionAsync(request, options);

    public static readonly UnaryMethod<CloseSessionRequest, CloseSessionResponse> CloseSession =
        static (channel, request, options) => channel.KeyValue.CloseSessionAsync(request, options);

    public static readonly UnaryMethod<StatusRequest, StatusResponse> Status =
        static (channel, request, options) => channel.KeyValue.StatusAsync(request, options);

    public static readonly UnaryMethod<PutRequest, WriteResponse> Put =
        static (channel, request, options) => channel.KeyValue.PutAsync(request, options);

    public static readonly UnaryMethod<DeleteRequest, WriteResponse> Delete =
        static (channel, request, options) => channel.KeyValue.DeleteAsync(request, options);

    public static readonly UnaryMethod<CompareAndSetRequest, WriteResponse> CompareAndSet =
        static (channel, request, options) => channel.KeyValue.CompareAndSetAsync(request, options);

    public static readonly UnaryMethod<AppendRequest, WriteResponse> Append =
        static (channel, request, options) => channel.KeyValue.AppendAsync(request, options);

    public static readonly UnaryMethod<BatchRequest, WriteResponse> Batch =
        static (channel, request, options) => channel.KeyValue.BatchAsync(request, options);
}
