using Replication.Hosting;

namespace Replication.Transport;

/// <summary>A transport that retains a message for as long as it needs it after <c>Send</c>. Any other transport keeps
/// the message's pooled buffers for good.</summary>
internal interface IBorrowingTransport : ITransport;
