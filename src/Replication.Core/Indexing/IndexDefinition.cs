using System.Buffers;
using System.Globalization;
using System.IO.Hashing;
using System.Text;
using MessagePack;
using Replication.Codecs;
using Replication.Indexing;

namespace Replication;

/// <summary>An index over the JSON objects under a prefix of a store. Immutable.</summary>
/// <remarks>Definitions that differ in anything are different indexes, even if they have the same name.</remarks>
public sealed class IndexDefinition : IEquatable<IndexDefinition>
{
    internal const int MaxPerStore = 32;
    internal const int MaxMembers = 3;
    internal const int MaxNameLength = 64;
    internal const int MaxTextBytes = 256;
    internal const int MaxRuleBytes = 16 << 10;

    private static readonly UTF8Encoding Strict = new(false, throwOnInvalidBytes: true);

    /// <summary>Creates a definition of <see cref="Version"/> 1.</summary>
    /// <param name="prefix">The start of the keys, such as <c>orders/</c>; 1 to 256 bytes.</param>
    /// <param name="name">1 to 64 ASCII letters, digits, dots, dashes and underscores.</param>
    /// <param name="members">One to three different members. Each path has at most 256 bytes.</param>
    /// <param name="isUnique">Whether no two items may have the same values. An item with a null value is exempt.
    /// </param>
    /// <exception cref="ArgumentException">An argument is invalid.</exception>
    public IndexDefinition(string prefix, string name, IEnumerable<IndexMember> members, bool isUnique = false)
        : this(prefix, name, members, isUnique, rules: null)
    {
    }

    /// <summary>Creates a definition of version 2, or of version 1 if it has no rules.</summary>
    internal IndexDefinition(
        string prefix, string name, IEnumerable<IndexMember> members, bool isUnique, ReadingRules? rules)
    {
        ArgumentNullException.ThrowIfNull(members);
        IndexMember[] list = [.. members.Take(MaxMembers + 1)];
        (Prefix, Name, Members, IsUnique) = (prefix, CheckName(name), list.AsReadOnly(), isUnique);
        PrefixBytes = CheckText(prefix, nameof(prefix));
        if (list.Length is 0 or > MaxMembers)
        {
            throw new ArgumentException($"Index '{name}' needs 1 to {MaxMembers} members.", nameof(members));
        }

        Paths = Array.ConvertAll(list, PathOf);
        if (list.DistinctBy(member => member.Path, StringComparer.Ordinal).Count() < list.Length)
        {
            throw new ArgumentException($"Index '{name}' names a member twice. Name each once.", nameof(members));
        }

        Types = Array.ConvertAll(list, member => (member.Type, member.IgnoreCase));
        (Rules, Readers) = (rules, rules is null ? null : ReadersOf(rules));
        Encoded = Encode();
        Id = XxHash32.HashToUInt32(Encoded).ToString("x8", CultureInfo.InvariantCulture);
    }

    /// <summary>Gets the start of the keys that it covers.</summary>
    public string Prefix { get; }

    /// <summary>Gets its name.</summary>
    public string Name { get; }

    /// <summary>Gets the members that it orders by. Items with equal values are in the order of their keys.</summary>
    public IReadOnlyList<IndexMember> Members { get; }

    /// <summary>Gets whether no two items may have the same values.</summary>
    public bool IsUnique { get; }

    /// <summary>Gets eight hex digits that tell definitions of one name apart. They are equal in every store.</summary>
    public string Id { get; }

    /// <summary>Gets the version of the rules by which it reads items. Collections declare version 2, which needs
    /// release 0.6. In version 1, a value of another type counts as null, an item that is no JSON object has no entry,
    /// and only A to Z are folded. In version 2 such items make the index invalid, and all letters are folded.
    /// </summary>
    public int Version => Rules is null ? 1 : 2;

    internal ReadingRules? Rules { get; }

    internal MemberReader[]? Readers { get; }

    internal byte[] PrefixBytes { get; }

    /// <summary>Gets the names on the path of each member, in lower case.</summary>
    internal byte[][][] Paths { get; }

    internal (IndexMemberType Type, bool IgnoreCase)[] Types { get; }

    internal byte[] Encoded { get; }

    /// <summary>Gets this definition in <see cref="Version"/> 2, which is another index than version 1. A missing
    /// member counts as null.</summary>
    public IndexDefinition ToVersion2() =>
        Rules is null ? new(Prefix, Name, Members, IsUnique, ReadingRules.Untyped(Members)) : this;

    /// <inheritdoc/>
    public bool Equals(IndexDefinition? other) => other is not null && Encoded.AsSpan().SequenceEqual(other.Encoded);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as IndexDefinition);

    /// <inheritdoc/>
    public override int GetHashCode() => Id.GetHashCode(StringComparison.Ordinal);

    /// <summary>Describes it for messages, such as <c>'email' on 'users/' (1f2e3d4c)</c>.</summary>
    public override string ToString() => $"'{Name}' on '{Prefix}' ({Id})";

    /// <summary>Tells whether another definition has the same prefix and name.</summary>
    internal bool IsNamedLike(IndexDefinition other) => Prefix == other.Prefix && Name == other.Name;

    /// <summary>Reads <see cref="Encoded"/>; null if it is malformed.</summary>
    internal static IndexDefinition? TryDecode(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            StrictReader reader = new(bytes);
            (byte format, bool isUnique) = (reader.ReadByte(), reader.ReadByte() == 1);
            (string prefix, string name) = (ReadText(ref reader), ReadText(ref reader));
            ReadingRules? rules = format == 2 ? ReadingRules.Decode(reader.ReadBytesMemory()) : null;
            List<IndexMember> members = [];
            while (!reader.End && members.Count <= MaxMembers)
            {
                members.Add(new(ReadText(ref reader), (IndexMemberType)reader.ReadByte())
                {
                    IgnoreCase = reader.ReadByte() == 1,
                });
            }

            return format is 1 or 2 ? new(prefix, name, members, isUnique, rules) : null;
        }
        catch (Exception error) when (error is MessagePackSerializationException or ArgumentException)
        {
            return null;
        }
    }

    private static string ReadText(ref StrictReader reader) => Strict.GetString(reader.ReadBytesSpan());

    private static string CheckName(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return name.Length <= MaxNameLength && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_')
            ? name
            : throw new ArgumentException(
                $"The index name '{name[..Math.Min(name.Length, MaxTextBytes)]}' is invalid. Use 1 to "
                + $"{MaxNameLength} ASCII letters, digits, dots, dashes and underscores.", nameof(name));
    }

    private static byte[] CheckText(string text, string parameter)
    {
        ArgumentException.ThrowIfNullOrEmpty(text, parameter);
        byte[] bytes = Strict.GetBytes(text);
        return bytes.Length <= MaxTextBytes ? bytes : throw new ArgumentException(
            $"A prefix or path of an index has {bytes.Length} bytes; the limit is {MaxTextBytes}.", parameter);
    }

    private byte[][] PathOf(IndexMember member)
    {
        ArgumentNullException.ThrowIfNull(member);
        CheckText(member.Path, nameof(member));
        string[] names = member.Path.Split('.');
        string? problem = names.Contains("") ? "has an empty name. Join the names of a path with single dots"
            : !Enum.IsDefined(member.Type) ? $"has the unknown type {member.Type}"
            : member is { IgnoreCase: true, Type: not IndexMemberType.String } ? "is no string, so it has no case"
            : null;
        return problem is null
            ? Array.ConvertAll(names, name => Array.ConvertAll(Strict.GetBytes(name), JsonText.ToLower))
            : throw new ArgumentException($"Member '{member.Path}' of index '{Name}' {problem}.", nameof(member));
    }

    private MemberReader[] ReadersOf(ReadingRules rules)
    {
        if (!rules.Members.Select(rule => rule.Path.Length).SequenceEqual(Paths.Select(path => path.Length)))
        {
            throw new ArgumentException($"The rules of index '{Name}' are for other members.", nameof(rules));
        }

        if (rules.Encode().Length is > MaxRuleBytes and int size)
        {
            throw new ArgumentException(
                $"The enum names and default values of index '{Name}' take {size} bytes; the limit is {MaxRuleBytes}. "
                + "Store so large an enum as a number.", nameof(rules));
        }

        return [.. Members.Zip(rules.Members, (member, rule) => new MemberReader(member, rule))];
    }

    private byte[] Encode()
    {
        ArrayBufferWriter<byte> buffer = new();
        StrictWriter writer = new(buffer);
        writer.Write(Version);
        writer.Write(IsUnique ? 1 : 0);
        writer.Write(PrefixBytes);
        writer.Write(Strict.GetBytes(Name));
        if (Rules is not null)
        {
            writer.Write(Rules.Encode());
        }

        foreach (IndexMember member in Members)
        {
            writer.Write(Strict.GetBytes(member.Path));
            writer.Write((int)member.Type);
            writer.Write(member.IgnoreCase ? 1 : 0);
        }

        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }
}
