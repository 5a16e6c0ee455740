using Replication.Hosting;

namespace Replication.Transport;

/// <summary>A handler that tells its transport when to stop reading bulk messages, and retains those that it
/// keeps.</summary>
internal interface IPacedHandler : ITransportHandler
{
    bool IsFull { get; }

    /// <summary>Gets the size from which a group takes entries in pooled buffers. Thread-safe.</summary>
    int MinPooledBytesOf(GroupId group) => int.MaxValue;
}
