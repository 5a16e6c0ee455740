namespace Replication.Groups.Resources;

/// <summary>What a reservation from <see cref="RequestMemory"/> is for.</summary>
internal enum MemoryUse
{
    /// <summary>A response or a message of a stream, until it is sent.</summary>
    Response,

    /// <summary>A request, from its decoding to the end of its execution.</summary>
    Request,

    /// <summary>The bytes of a request that is arriving or waits to be decoded. Nobody waits for these.</summary>
    Receiving,

    /// <summary>A response to another node, which holds memory of its own while it waits.</summary>
    ForwardedResponse,

    /// <summary>A request from another node, which holds memory of its own while it waits.</summary>
    ForwardedRequest,
}
