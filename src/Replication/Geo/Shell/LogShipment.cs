using Replication.Geo.State;

namespace Replication.Geo.Shell;

/// <summary>Leaves the settings that a standby already has out of one stream of a log.</summary>
internal sealed class LogShipment
{
    private byte[]? _sent;

    public LinkMessage Adapt(LinkMessage message)
    {
        if (message.Position?.Settings is not { } settings)
        {
            return message;
        }

        bool isKnown = _sent is not null && settings.AsSpan().SequenceEqual(_sent);
        _sent = settings;
        return isKnown ? message with { Position = message.Position with { Settings = null } } : message;
    }
}
