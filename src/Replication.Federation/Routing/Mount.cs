using System.IO.Hashing;
using System.Text;
using Replication.Access;

namespace Replication.Federation.Routing;

/// <summary>A prefix with its sources. Translates between federated keys and theirs.</summary>
internal sealed class Mount(MountOptions options, IsolatedSource[] sources, double hedgeBudget)
{
    private readonly KeyRange _sourceRange = KeyRange.Prefix(options.SourcePrefix);
    private readonly HashSet<string?> _placement = new(options.Placement, StringComparer.OrdinalIgnoreCase);
    private readonly HashSet<string?> _egress = new(options.Egress, StringComparer.OrdinalIgnoreCase);

    public string Prefix { get; } = options.Prefix;

    public KeyRange Range { get; } = KeyRange.Prefix(options.Prefix);

    /// <summary>Gets the mount's identity in resume tokens.</summary>
    public ulong Id { get; } = XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(
        string.Join("\0", options.Sources.Select(source => source.Name).Prepend(options.Prefix))));

    public bool Required { get; } = options.Required;

    public ReadConsistency Consistency { get; } = options.Consistency;

    public IsolatedSource[] Sources => sources;

    public HedgeBudget Hedges { get; } = new(hedgeBudget);

    public bool AllowsPlacement(string? region) => _placement.Count == 0 || _placement.Contains(region);

    public bool AllowsEgress(string? region) => _egress.Count == 0 || _egress.Contains(region);

    /// <summary>Checks a caller and every gateway between it and this reader.</summary>
    public bool MaySendTo(Principal? caller) =>
        caller is null || (AllowsEgress(caller.Region) && MaySendTo(caller.Gateway));

    public ReadOnlyMemory<byte> ToSource(ReadOnlyMemory<byte> key) => Replace(key, Range.From, _sourceRange.From);

    public ReadOnlyMemory<byte> FromSource(ReadOnlyMemory<byte> key) => Replace(key, _sourceRange.From, Range.From);

    /// <summary>Translates a range within <see cref="Range"/>. It leaves out a key that would become empty.</summary>
    public KeyRange ToSource(KeyRange range) => new(
        ToSource(range.From.IsEmpty && !_sourceRange.From.IsEmpty ? new byte[1] : range.From),
        range.To.Span.SequenceEqual(Range.To.Span) ? _sourceRange.To : ToSource(range.To));

    private static ReadOnlyMemory<byte> Replace(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> prefix, ReadOnlyMemory<byte> replacement) =>
        replacement.IsEmpty ? key[prefix.Length..]
        : replacement.Span.SequenceEqual(prefix.Span) ? key
        : (byte[])[.. replacement.Span, .. key.Span[prefix.Length..]];
}
