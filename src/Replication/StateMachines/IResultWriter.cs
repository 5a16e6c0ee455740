using System.Buffers;

namespace Replication.StateMachines;

/// <summary>A destination for results that can be read back without a copy.</summary>
internal interface IResultWriter : IBufferWriter<byte>
{
    /// <summary>Gets the result of the current entry.</summary>
    ReadOnlySpan<byte> Written { get; }
}
