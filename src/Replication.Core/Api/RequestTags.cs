namespace Replication;

/// <summary>The fixed values of the level and outcome tags. Dashboards and alert rules depend on them.</summary>
internal static class RequestTags
{
    public const string Ok = "ok";
    public const string ConditionFailed = "condition_failed";
    public const string Rejected = "rejected";
    public const string Indeterminate = "indeterminate";
    public const string Unavailable = "unavailable";
    public const string Refused = "refused";
    public const string Canceled = "canceled";
    public const string Error = "error";
    public const string Quorum = "quorum";

    public static string Of(ReadLevel level) => level switch
    {
        ReadLevel.Linearizable => "linearizable",
        ReadLevel.LeaseLinearizable => "lease",
        ReadLevel.BoundedStaleness => "bounded",
        ReadLevel.Snapshot => "snapshot",
        ReadLevel.Session => "session",
        ReadLevel.ConsistentPrefix => "prefix",
        _ => "eventual",
    };

    public static string Of(CopyRule? rule) => rule is null ? Quorum : "copies";

    public static string Of(WriteDurability durability) => durability.Link is null ? Of(durability.Rule) : "link";

    public static string Of(WriteOutcome outcome) => outcome switch
    {
        WriteOutcome.Committed => Ok,
        WriteOutcome.ConditionFailed => ConditionFailed,
        WriteOutcome.Rejected => Rejected,
        _ => Indeterminate,
    };

    /// <summary>Classifies an exception. <see cref="Refused"/> means that the request is at fault.</summary>
    public static string Of(Exception error) => error switch
    {
        OperationCanceledException => Canceled,
        WriteFailedException failed => Of(failed.Outcome),
        NotPrimaryException or GroupRemovedException or GroupNotFoundException or ArgumentException
            or KeyValueStoreException { IsSafeToRetry: false } => Refused,
        ReplicationException { IsSafeToRetry: true } or ObjectDisposedException => Unavailable,
        _ => Error,
    };
}
