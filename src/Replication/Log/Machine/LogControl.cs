using System.Buffers;
using MessagePack;
using Replication.Cluster.Levels;
using Replication.Codecs;
using Replication.StateMachines;

namespace Replication.Log.Machine;

/// <summary>A command about consumers or retention: the format, the kind, and every field in MessagePack. The factory
/// methods show which fields a kind uses, and validate a caller's arguments.</summary>
internal sealed record LogControl(LogCommandKind Kind)
{
    private enum StartKind
    {
        Beginning = 0,
        End = 1,
        Position = 2,
        Time = 3,
    }

    public string Name { get; private init; } = "";

    public string Instance { get; private init; } = "";

    public long TimeoutMilliseconds { get; private init; }

    public LogStart Start { get; private init; }

    public (long HistoryId, long Generation) ClaimId { get; private init; }

    public LogCursor Cursor { get; private init; }

    public LogRetention Retention { get; private init; }

    public StandbyHold Standby { get; private init; }

    /// <summary>Gets the flag of <see cref="Retain"/>.</summary>
    public bool IsDiskLow => Retention.WaitUpToBytes == 0;

    public static bool IsOne(ReadOnlySpan<byte> command) =>
        command is [GroupFormat.Upgraded, >= (byte)LogCommandKind.SetRetention and <= (byte)LogCommandKind.Delete, ..];

    public static LogControl SetRetention(LogRetention retention) =>
        new(LogCommandKind.SetRetention) { Retention = LogArguments.CheckRetention(retention) };

    /// <summary>Applies the policy.</summary>
    /// <param name="maxStep">The limit for <see cref="RetentionClock.Advance"/>.</param>
    /// <param name="isDiskLow">Whether a replica is short of space, which ends the default wait.</param>
    public static LogControl Retain(long maxStep, bool isDiskLow = false) => new(LogCommandKind.Retain)
    {
        TimeoutMilliseconds = maxStep,
        Retention = new() { WaitUpToBytes = isDiskLow ? 0 : null },
    };

    public static LogControl Hold(StandbyHold standby) => new(LogCommandKind.Hold) { Standby = standby };

    public static LogControl Claim(string name, string instance, TimeSpan timeout, LogStart start) =>
        new(LogCommandKind.Claim)
        {
            Name = LogArguments.CheckName(name),
            Instance = LogArguments.CheckInstance(instance),
            TimeoutMilliseconds = LogArguments.CheckTimeout(timeout),
            Start = start,
        };

    public static LogControl Commit(LogConsumerClaim claim, LogCursor cursor, bool release)
    {
        LogArguments.CheckCommit(claim, cursor);
        return new(release ? LogCommandKind.Release : LogCommandKind.Commit)
        {
            Name = claim.Name,
            ClaimId = (claim.HistoryId, claim.Generation),
            Cursor = cursor,
        };
    }

    public static LogControl Reset(string name, LogStart start) =>
        new(LogCommandKind.Reset) { Name = LogArguments.CheckName(name), Start = start };

    public static LogControl Delete(string name) => new(LogCommandKind.Delete) { Name = LogArguments.CheckName(name) };

    /// <summary>Decodes a command for which <see cref="IsOne"/> holds; null if it is malformed.</summary>
    public static LogControl? TryRead(ReadOnlySpan<byte> command)
    {
        try
        {
            StrictReader reader = new(command[2..].ToArray());
            LogControl control = new((LogCommandKind)command[1])
            {
                Name = reader.ReadString() ?? "",
                Instance = reader.ReadString() ?? "",
                TimeoutMilliseconds = reader.ReadInRange(0, LogArguments.MaxTimeout),
                Start = ReadStart(ref reader),
                ClaimId = (reader.ReadInt64(), reader.ReadInt64()),
                Cursor = LogSettings.ReadCursor(ref reader),
                Retention = LogSettings.ReadRetention(ref reader),
                Standby = new(reader.ReadInt64(), reader.ReadInRange(0, long.MaxValue - 1)),
            };
            return reader.End
                && (control.Kind != LogCommandKind.Claim
                    || (LogArguments.IsName(control.Name) && LogArguments.IsInstance(control.Instance)))
                ? control
                : null;
        }
        catch (MessagePackSerializationException)
        {
            return null;
        }
    }

    public byte[] ToPayload()
    {
        ArrayBufferWriter<byte> buffer = new();
        StrictWriter writer = new(buffer);
        writer.Write(Name);
        writer.Write(Instance);
        writer.Write(TimeoutMilliseconds);
        WriteStart(ref writer);
        writer.Write(ClaimId.HistoryId);
        writer.Write(ClaimId.Generation);
        LogSettings.Write(ref writer, Cursor);
        LogSettings.Write(ref writer, Retention);
        writer.Write(Standby.LinkId);
        writer.Write(Standby.Position);
        writer.Flush();
        return [.. CommandEnvelope.Plain, GroupFormat.Upgraded, (byte)Kind, .. buffer.WrittenSpan];
    }

    private static LogStart ReadStart(ref StrictReader reader) =>
        (StartKind)reader.ReadInRange(0, (long)StartKind.Time) switch
        {
            StartKind.End => LogStart.End,
            StartKind.Position => LogStart.At(reader.ReadInRange(1, long.MaxValue)),
            StartKind.Time => LogStart.AtUnixMilliseconds(
                reader.ReadInRange(LogStart.MinUnixMilliseconds, LogStart.MaxUnixMilliseconds)),
            _ => LogStart.Beginning,
        };

    private void WriteStart(ref StrictWriter writer)
    {
        writer.Write((int)(Start switch
        {
            { IsEnd: true } => StartKind.End,
            { Position: not null } => StartKind.Position,
            { UnixMilliseconds: not null } => StartKind.Time,
            _ => StartKind.Beginning,
        }));
        if ((Start.Position ?? Start.UnixMilliseconds) is long number)
        {
            writer.Write(number);
        }
    }
}
