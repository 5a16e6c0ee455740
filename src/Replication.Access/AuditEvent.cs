using System.Text.Json;
using System.Text.Json.Serialization;

namespace Replication.Access;

/// <summary>What an audit event reports. The names are part of the record format.</summary>
public enum AuditKind
{
    /// <summary>An authenticated caller was denied.</summary>
    Denied,

    /// <summary>A caller had no valid credentials.</summary>
    Unauthenticated,

    /// <summary>An administrative action was authorized.</summary>
    Admin,

    /// <summary>An access was authorized, and a rule asks for a record of it.</summary>
    Allowed,

    /// <summary>A policy took effect.</summary>
    PolicyLoaded,

    /// <summary>A policy file was unreadable or invalid.</summary>
    PolicyRejected,

    /// <summary>Events were logged, but could not be kept for the replicated log.</summary>
    Dropped,
}

/// <summary>An entry of the audit trail. It may name keys, but holds no values or credentials.</summary>
/// <param name="Kind">What happened.</param>
public sealed record AuditEvent(AuditKind Kind)
{
    /// <summary>Gets the version of the record format.</summary>
    [JsonRequired]
    public int Version { get; init; } = 1;

    /// <summary>Gets the id, which the trail sets. A record that was appended twice has the same id.</summary>
    public Guid Id { get; init; }

    /// <summary>Gets the time, which the trail sets.</summary>
    public DateTimeOffset Time { get; init; }

    /// <summary>Gets the node or gateway, which the trail sets.</summary>
    public string? Node { get; init; }

    /// <summary>Gets the caller.</summary>
    public string? Principal { get; init; }

    /// <summary>Gets the caller's region.</summary>
    public string? Region { get; init; }

    /// <summary>Gets the request's name.</summary>
    public string? Operation { get; init; }

    /// <summary>Gets the store, log or state machine.</summary>
    public string? Store { get; init; }

    /// <summary>Gets the key, range or lease.</summary>
    public string? Target { get; init; }

    /// <summary>Gets the reason for a denial, or other details.</summary>
    public string? Detail { get; init; }

    /// <summary>Gets how many events this one stands for.</summary>
    public long Count { get; init; } = 1;

    /// <summary>Reads a record of the audit log. Returns null if it is not an event of a known version.</summary>
    public static AuditEvent? FromJson(ReadOnlySpan<byte> record)
    {
        try
        {
            return JsonSerializer.Deserialize(record, AccessJson.Default.AuditEvent) is { Version: 1 } read
                ? read
                : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Formats the event as one line of JSON, as in the audit log.</summary>
    public string ToJson() => JsonSerializer.Serialize(this, AccessJson.Default.AuditEvent);

    internal static AuditEvent Of(AuditKind kind, Principal caller, string store, string operation, string? target) =>
        new(kind)
        {
            Principal = caller.ToString(),
            Region = caller.Region,
            Store = store,
            Operation = operation,
            Target = target,
        };
}
