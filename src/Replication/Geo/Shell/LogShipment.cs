using Replication.Geo.State;

namespace Replication.Geo.Shell;

/// <summary>Fits the messages of one stream of a log to the standby that asked for it.</summary>
internal sealed class LogShipment(string name, LinkMessage request)
{
    private byte[]? _sent;

    /// <summary>Leaves out settings that the standby already has, and refuses what it would misread.</summary>
    public LinkMessage Adapt(LinkMessage message)
    {
        if (request.Sender is not { IsUpgraded: true })
        {
            return (message.Position ?? message.Seed?.At) is { Settings.Length: > 0 }
                || ShippedChange.Decode(message.Payload)!.Exists(record => record.HeaderBytes > 0)
                ? throw new LinkException(
                    LinkError.Incompatible,
                    $"Log '{name}' has headers, consumers or retention, which the standby cannot copy until it has "
                    + "finished its upgrade to release 0.3. Upgrade every member there, and remove HoldUpgrade.")
                : WithoutSettings(message);
        }

        if (message.Position?.Settings is not { } settings)
        {
            return message;
        }

        bool isKnown = _sent is not null && settings.AsSpan().SequenceEqual(_sent);
        _sent = settings;
        return isKnown ? WithoutSettings(message) : message;
    }

    private static LinkMessage WithoutSettings(LinkMessage message) => message with
    {
        Position = message.Position is { } position ? position with { Settings = null } : null,
        Seed = message.Seed is { } seed ? seed with { At = seed.At with { Settings = null } } : null,
    };
}
