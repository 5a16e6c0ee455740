using Microsoft.Extensions.Options;
using Replication.Cluster.Placement;
using Replication.Sessions;

namespace Replication.Hosting;

/// <summary>Checks the settings of a host; a message names the setting, its value and its bounds.</summary>
internal sealed class ReplicaHostOptionsValidator : IValidateOptions<ReplicaHostOptions>
{
    private const long Mebi = 1L << 20;

    /// <inheritdoc/>
    public ValidateOptionsResult Validate(string? name, ReplicaHostOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        List<string> failures = Check(options);
        return failures.Count == 0 ? ValidateOptionsResult.Success : ValidateOptionsResult.Fail(failures);
    }

    /// <summary>Lists what is wrong.</summary>
    /// <param name="options">The settings.</param>
    /// <param name="needsNodeId">False for an empty node, which may get its id later.</param>
    /// <returns>A sentence per fault; empty if all is well.</returns>
    internal static List<string> Check(ReplicaHostOptions options, bool needsNodeId = true)
    {
        List<string> failures = [];
        if (options.ClusterId == Guid.Empty)
        {
            failures.Add($"ClusterId is {options.ClusterId}; it must be the cluster's identity, equal on all its "
                + $"nodes.");
        }

        if (needsNodeId && options.NodeId.Value < 1)
        {
            failures.Add($"NodeId is {options.NodeId}; it must be at least 1.");
        }

        if (options.EncryptionKey is { } path && (string.IsNullOrWhiteSpace(path) || options.KeyWrapper is not null))
        {
            failures.Add($"EncryptionKey is '{path}'; it must be the path of a key file, and excludes KeyWrapper.");
        }

        if (options.MaxConcurrentMoves is < 1 or > 64)
        {
            failures.Add($"MaxConcurrentMoves is {options.MaxConcurrentMoves}; it must be from 1 to 64.");
        }

        if (options.LogFlushesMax is < 1 or > 8)
        {
            failures.Add($"LogFlushesMax is {options.LogFlushesMax}; it must be from 1 to 8.");
        }

        if (!Enum.IsDefined(options.Timing))
        {
            failures.Add($"Timing is {options.Timing}; it must be Lan or Wan.");
        }

        CheckTimes(options, failures);
        CheckHealing(options, failures);
        CheckSizes(options, failures);
        CheckEngine(options, failures);
        failures.AddRange(options.Backup.Problems());
        failures.AddRange(options.Standby.Problems());
        failures.AddRange(options.StoreDefaults.Problems(nameof(options.StoreDefaults)));
        failures.AddRange(options.StoreOverrides.SelectMany(
            store => store.Value.Problems($"{nameof(options.StoreOverrides)}[{store.Key}]")));
        try
        {
            options.KeyValue.Validate();
        }
        catch (ArgumentException error)
        {
            failures.Add(error.Message);
        }

        return failures;
    }

    private static void CheckTimes(ReplicaHostOptions options, List<string> failures)
    {
        Within(nameof(options.HeartbeatInterval), options.HeartbeatInterval, TimeSpan.FromMilliseconds(5),
            TimeSpan.FromSeconds(10), failures);
        TimeSpan electionMin = 2 * options.HeartbeatInterval;
        if (options.ElectionTimeoutMin < electionMin || options.ElectionTimeoutMin > TimeSpan.FromSeconds(60))
        {
            failures.Add($"ElectionTimeoutMin is {options.ElectionTimeoutMin}; it must be from twice "
                + $"HeartbeatInterval ({electionMin}) to 00:01:00.");
        }

        if (options.ElectionTimeoutMax <= options.ElectionTimeoutMin
            || options.ElectionTimeoutMax > TimeSpan.FromMinutes(2))
        {
            failures.Add($"ElectionTimeoutMax is {options.ElectionTimeoutMax}; it must be more than "
                + $"ElectionTimeoutMin ({options.ElectionTimeoutMin}) and at most 00:02:00.");
        }

        Within(nameof(options.IdleHeartbeatInterval), options.IdleHeartbeatInterval, TimeSpan.Zero,
            TimeSpan.FromHours(1), failures);
        if (options.LeaseDuration < TimeSpan.Zero || options.LeaseDuration >= options.ElectionTimeoutMin)
        {
            failures.Add($"LeaseDuration is {options.LeaseDuration}; it must be from zero (no leases) to less than "
                + $"ElectionTimeoutMin ({options.ElectionTimeoutMin}).");
        }

        if (options.ClockDriftMax is not (>= 0 and <= 0.25))
        {
            failures.Add($"ClockDriftMax is {options.ClockDriftMax}; it must be from 0 to 0.25.");
        }

        Within(nameof(options.WriteTimeout), options.WriteTimeout, TimeSpan.FromMilliseconds(100),
            TimeSpan.FromMinutes(10), failures);
        Within(nameof(options.ReadTimeout), options.ReadTimeout, TimeSpan.FromMilliseconds(100),
            TimeSpan.FromMinutes(10), failures);
        Within(nameof(options.SessionTimeout), options.SessionTimeout, SessionLimits.TimeoutMin,
            SessionLimits.TimeoutMax, failures);
    }

    private static void CheckHealing(ReplicaHostOptions options, List<string> failures)
    {
        if (!Enum.IsDefined(options.SelfHealing))
        {
            failures.Add($"SelfHealing is {options.SelfHealing}; it must be Off, DryRun or On.");
        }
        else if (options.SelfHealing != SelfHealingMode.Off)
        {
            // An election timeout beyond its own bounds is reported elsewhere, and must not overflow here.
            TimeSpan min = PlacementSettings.DelayIntervalsMin
                * new TimeSpan(Math.Clamp(options.ElectionTimeoutMax.Ticks, 0, TimeSpan.TicksPerHour));
            Within(nameof(options.ReplaceVoterAfter), options.ReplaceVoterAfter, min, TimeSpan.FromDays(30), failures);
            Within(nameof(options.MoveLeaderAfter), options.MoveLeaderAfter, min, TimeSpan.FromDays(30), failures);
        }
    }

    private static void CheckSizes(ReplicaHostOptions options, List<string> failures)
    {
        AtLeast(nameof(options.PendingBytesMax), options.PendingBytesMax, 4 * Mebi, failures);
        AtLeast(nameof(options.EntryCacheBytesMax), options.EntryCacheBytesMax, 64 << 10, failures);
        AtLeast(nameof(options.CheckpointLogBytes), options.CheckpointLogBytes, 64 * 1024, failures);
        AtLeast(nameof(options.DiskReserveBytes), options.DiskReserveBytes, 16 * Mebi, failures);
        AtLeast(nameof(options.SnapshotBytesPerSecondMax), options.SnapshotBytesPerSecondMax, 64 * 1024, failures);
        AtLeast(nameof(options.MaxMoveBytesPerSecond), options.MaxMoveBytesPerSecond, 64 * 1024, failures);
        if (options.MemoryLimitBytes != 0)
        {
            AtLeast(nameof(options.MemoryLimitBytes), options.MemoryLimitBytes, 16 * Mebi, failures);
        }

        if (options.LogBytesMax / 4 < options.CheckpointLogBytes)
        {
            failures.Add($"LogBytesMax is {options.LogBytesMax}; it must be at least four times "
                + $"CheckpointLogBytes ({options.CheckpointLogBytes}).");
        }
    }

    private static void CheckEngine(ReplicaHostOptions options, List<string> failures)
    {
        Within("Engine.VersionWindow", options.Engine.VersionWindow, TimeSpan.Zero, TimeSpan.FromHours(1), failures);
        Within(nameof(options.ScrubInterval), options.ScrubInterval, TimeSpan.Zero, TimeSpan.FromDays(365), failures);
        if (options.Engine.ValueCacheBytesMax != 0)
        {
            AtLeast("Engine.ValueCacheBytesMax", options.Engine.ValueCacheBytesMax, 16 * Mebi, failures);
        }

        if (options.Engine.CompactionDeadRatio is not (>= 0.1 and <= 0.9))
        {
            failures.Add($"Engine.CompactionDeadRatio is {options.Engine.CompactionDeadRatio}; it must be from "
                + $"0.1 to 0.9.");
        }
    }

    private static void Within(string name, TimeSpan value, TimeSpan min, TimeSpan max, List<string> failures)
    {
        if (value < min || value > max)
        {
            failures.Add($"{name} is {value}; it must be from {min} to {max}.");
        }
    }

    private static void AtLeast(string name, long value, long min, List<string> failures)
    {
        if (value < min)
        {
            failures.Add($"{name} is {value}; it must be at least {min} bytes.");
        }
    }
}
