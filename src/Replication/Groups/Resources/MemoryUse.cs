namespace Replication.Groups.Resources;

/// <summary>What a reservation from <see cref="RequestMemory"/> is for.</summary>
internal enum MemoryUse
{
    /// <summary>A response or a message of a stream, until it is sent.</summary>
    Response,

    /// <summary>A request, from its arrival to the end of its execution.</summary>
    Request,

    /// <summary>Data that has been received for a call that waits. This is the queue, so nobody waits for it.
    /// </summary>
    Receiving,

    /// <summary>A large message of a request stream, until its calls have reserved for themselves.</summary>
    StreamMessage,

    /// <summary>A response to another node, which holds memory of its own while it waits.</summary>
    ForwardedResponse,

    /// <summary>A request from another node, which holds memory of its own while it waits.</summary>
    ForwardedRequest,
}
