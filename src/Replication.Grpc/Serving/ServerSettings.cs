using Microsoft.Extensions.Logging;

namespace Replication.Grpc.Serving;

/// <summary>What all calls of a server have in common.</summary>
/// <param name="MessageBytesMax">The longest message that is taken.</param>
/// <param name="Time">The clock of deadlines.</param>
/// <param name="Logger">Hears of handlers that fail.</param>
/// <param name="Stopping">Fires when the server stops.</param>
internal sealed record ServerSettings(
    int MessageBytesMax, TimeProvider Time, ILogger Logger, CancellationToken Stopping);
