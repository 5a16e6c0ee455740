using System.Buffers.Binary;
using System.Buffers.Text;
using System.Diagnostics.CodeAnalysis;
using System.IO.Hashing;
using System.Text.Json.Serialization;
using Replication.Codecs;
using Replication.Kv.History;

namespace Replication;

/// <summary>What a user has written and seen, in up to 32 stores. Pass it to
/// <see cref="ReadConsistency.Session"/> to read at least that. Immutable.</summary>
[JsonConverter(typeof(SessionTokenJsonConverter))]
public sealed class SessionToken : IEquatable<SessionToken>
{
    /// <summary>The most stores in a token.</summary>
    public const int MaxStores = 32;

    /// <summary>The most characters in the text of a token.</summary>
    public const int MaxLength = 1372;

    // The text is base64url of: version, four little-endian numbers per store, CRC-32.
    private const byte Version = 1;
    private const int PositionBytes = 32;
    private const int FrameBytes = 1 + sizeof(uint);

    private readonly StorePosition[] _positions;
    private readonly StorePosition[] _pinned;

    private SessionToken(StorePosition[] positions, StorePosition[]? pinned = null) =>
        (_positions, _pinned) = (positions, pinned ?? []);

    /// <summary>Gets the token of a session that has seen nothing. Its text is empty.</summary>
    public static SessionToken Empty { get; } = new([]);

    /// <summary>Gets whether this is <see cref="Empty"/>.</summary>
    public bool IsEmpty => _positions.Length == 0;

    internal ReadOnlySpan<StorePosition> Positions => _positions;

    internal HybridTimestamp Timestamp => IsEmpty ? default : _positions.Max(position => position.Timestamp);

    /// <summary>Gets the token of a session that has seen a position.</summary>
    public static SessionToken At(StorePosition position) => position.HistoryId == 0 ? Empty : new([position]);

    /// <summary>Gets the token of a write that depends on one read. Merging a session into it keeps its history, even
    /// if the session has seen a later one.</summary>
    internal static SessionToken PinnedAt(StorePosition position) =>
        position.HistoryId == 0 ? Empty : new([position], [position]);

    /// <summary>Parses the text of a token.</summary>
    /// <exception cref="FormatException">The text is not a token.</exception>
    public static SessionToken Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        return TryParse(text, out SessionToken? token) ? token : throw new FormatException(
            $"The session token ({text.Length} characters) is malformed. Pass the token of an earlier result "
            + "unchanged, or start a new session without one.");
    }

    /// <summary>Parses the text of a token, and returns whether it is one.</summary>
    public static bool TryParse(string? text, [NotNullWhen(true)] out SessionToken? token)
    {
        token = text is "" ? Empty
            : text is { Length: <= MaxLength } && Base64Url.IsValid(text) ? Decode(Base64Url.DecodeFromChars(text))
            : null;
        return token is not null;
    }

    /// <summary>Combines two tokens, keeping the later position of each store.</summary>
    /// <exception cref="InvalidOperationException">The result would exceed <see cref="MaxStores"/>.</exception>
    public SessionToken Merge(SessionToken other)
    {
        ArgumentNullException.ThrowIfNull(other);
        if (IsEmpty || other.IsEmpty)
        {
            return IsEmpty ? other : this;
        }

        StorePosition[] merged =
        [
            .. _positions.Concat(_pinned is [] ? other._positions : other._positions.Where(KeepsPin))
                .OrderBy(StoreOf)
                .ThenByDescending(position => (position.HistoryId, position.Revision, position.Timestamp))
                .DistinctBy(StoreOf),
        ];
        return merged.Length <= MaxStores ? new(merged, _pinned) : throw new InvalidOperationException(
            $"The merged session token would cover {merged.Length} stores; the limit is {MaxStores}. Keep separate "
            + "tokens for unrelated stores.");
    }

    /// <inheritdoc/>
    public bool Equals(SessionToken? other) => other is not null && Positions.SequenceEqual(other.Positions);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as SessionToken);

    /// <inheritdoc/>
    public override int GetHashCode() => IsEmpty ? 0 : _positions[0].GetHashCode();

    /// <summary>Gets the text of the token, which is safe in URLs, headers and cookies.</summary>
    public override string ToString()
    {
        if (IsEmpty)
        {
            return "";
        }

        Span<byte> bytes = stackalloc byte[FrameBytes + (_positions.Length * PositionBytes)];
        bytes[0] = Version;
        Span<byte> rest = bytes[1..];
        foreach ((long store, long history, long revision, HybridTimestamp timestamp) in _positions)
        {
            LittleEndian.Write(ref rest, store, history, revision, timestamp.Value);
        }

        BinaryPrimitives.WriteUInt32LittleEndian(rest, Crc32.HashToUInt32(bytes[..^sizeof(uint)]));
        return Base64Url.EncodeToString(bytes);
    }

    private bool KeepsPin(StorePosition position) =>
        position.StoreId != _pinned[0].StoreId || position.HistoryId == _pinned[0].HistoryId;

    private static (long Name, long Lineage) StoreOf(StorePosition position) =>
        (position.StoreId, HistoryIds.LineageOf(position.HistoryId));

    private static SessionToken? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length % PositionBytes != FrameBytes || bytes[0] != Version
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes[^4..]) != Crc32.HashToUInt32(bytes[..^4]))
        {
            return null;
        }

        var positions = new StorePosition[bytes.Length / PositionBytes];
        for (int i = 0; i < positions.Length; i++)
        {
            ReadOnlySpan<byte> fields = bytes[(1 + (i * PositionBytes))..];
            positions[i] = new StorePosition(
                LittleEndian.At(fields, 0), LittleEndian.At(fields, 1), LittleEndian.At(fields, 2),
                new HybridTimestamp(LittleEndian.At(fields, 3)));
            if (positions[i] is not { HistoryId: > 0, Revision: >= 0, Timestamp.Value: >= 0 }
                || (i > 0 && StoreOf(positions[i - 1]).CompareTo(StoreOf(positions[i])) >= 0))
            {
                return null;
            }
        }

        return new SessionToken(positions);
    }
}
