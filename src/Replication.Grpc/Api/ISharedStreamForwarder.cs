using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;

namespace Replication.Grpc.Api;

/// <summary>Routes the calls and watches that share a stream, each by its own group.</summary>
internal interface ISharedStreamForwarder
{
    IPipelineApi Route(KeyValueApi api, CallOrigin origin);

    /// <summary>Runs one watch. If its replica leaves, the client resumes it.</summary>
    Task WatchAsync(CallOrigin origin, ChangesRequest request, WatchOutput output, Func<Task> serve);
}
