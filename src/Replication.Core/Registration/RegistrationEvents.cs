using Microsoft.Extensions.Logging;

namespace Replication;

/// <summary>The log messages of singleton jobs and of dependency injection.</summary>
internal static partial class RegistrationEvents
{
    [LoggerMessage(4030, LogLevel.Information, "Job '{Job}' runs on this instance, with fencing token {Token}.")]
    public static partial void JobStarted(this ILogger logger, string job, FencingToken token);

    [LoggerMessage(4031, LogLevel.Error, "Job '{Job}' of store '{Store}' failed. It restarts after a pause.")]
    public static partial void JobFailed(this ILogger logger, string job, string store, Exception error);

    [LoggerMessage(4032, LogLevel.Warning,
        "Job '{Job}' lost its lock in store '{Store}'. It restarts on the instance that gets the lock next.")]
    public static partial void JobLostLock(this ILogger logger, string job, string store);

    [LoggerMessage(4033, LogLevel.Warning,
        "Job '{Job}' still runs {Seconds} s after it was canceled, and may overlap with another instance. Pass its "
        + "cancellation token to every call that waits.")]
    public static partial void JobIgnoresCancellation(this ILogger logger, string job, double seconds);

    [LoggerMessage(4034, LogLevel.Information,
        "Several {Type} services are registered, which [FromKeyedServices(\"NAME\")] tells apart: {Names}.")]
    public static partial void InjectionIsAmbiguous(this ILogger logger, string type, string names);

    [LoggerMessage(4037, LogLevel.Information, "Job '{Job}' runs its occurrence of {ScheduledAt:O}.")]
    public static partial void OccurrenceStarted(this ILogger logger, string job, DateTimeOffset scheduledAt);

    [LoggerMessage(4038, LogLevel.Error,
        "Job '{Job}' failed in its occurrence of {ScheduledAt:O}. It runs again at {Due:O}.")]
    public static partial void OccurrenceFailed(
        this ILogger logger, string job, DateTimeOffset scheduledAt, DateTimeOffset due, Exception error);

    [LoggerMessage(4039, LogLevel.Warning,
        "Job '{Job}' was interrupted in its occurrence of {ScheduledAt:O}. The instance that gets the lock next "
        + "repeats it.")]
    public static partial void OccurrenceInterrupted(this ILogger logger, string job, DateTimeOffset scheduledAt);

    [LoggerMessage(4040, LogLevel.Error, "A part of this service cannot work: {Reason}")]
    public static partial void RegistrationRefused(this ILogger logger, string reason);
}
