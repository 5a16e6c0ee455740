using Grpc.Core;
using Replication.Grpc.Authorization;

namespace Replication.Grpc.Serving;

/// <summary>Runs a call here or on another node.</summary>
internal interface ICallForwarder
{
    /// <summary>Gets or sets the server's methods by path.</summary>
    Dictionary<string, IMethod> Methods { get; set; }

    /// <summary>Tells whether a call needs more than its handler. Calls to unplaced groups do not.</summary>
    bool Intercepts(ServerCallContext context, object? request);

    /// <summary>Authenticates a call. Returns null if it is left to its handler, which denies an unseen group.
    /// </summary>
    Task<CallOrigin?> IdentifyAsync(ServerCallContext context, object? request);

    Task<TResponse> UnaryAsync<TRequest, TResponse>(
        CallOrigin origin, TRequest request, ServerCallContext context, Func<Task<TResponse>> serve)
        where TRequest : class
        where TResponse : class;

    /// <summary>Runs a stream. <c>accept</c> sends the response headers of a forwarded one.</summary>
    Task StreamAsync<TRequest, TResponse>(
        CallOrigin origin, TRequest request, IServerStreamWriter<TResponse> responses, ServerCallContext context,
        Func<IServerStreamWriter<TResponse>, Task> serve, Func<Task> accept)
        where TRequest : class
        where TResponse : class;
}
