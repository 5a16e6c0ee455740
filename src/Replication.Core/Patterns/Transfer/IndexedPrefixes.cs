using System.Text.Json;
using System.Text.Unicode;
using Replication.Patterns.Collections;

namespace Replication.Patterns.Transfer;

/// <summary>The prefixes of a store under which imports and the tool write only JSON objects. The store accepts any
/// value there, but neither its indexes nor a collection can read it.</summary>
internal sealed class IndexedPrefixes
{
    private static readonly JsonReaderOptions AnyDepth = new() { MaxDepth = int.MaxValue };

    private readonly IndexDefinition[] _indexes;

    private IndexedPrefixes(IndexDefinition[] indexes) => _indexes = indexes;

    public bool IsEmpty => _indexes is [];

    /// <summary>Lists the indexes that the caller may see.</summary>
    /// <remarks>The read needs no quorum, so a write still fails, or is tentative, in its own way. A stronger level
    /// would not help: an index can always be created between this read and the write.</remarks>
    public static async Task<IndexedPrefixes> ReadAsync(IKeyValueStore store, CancellationToken token)
    {
        try
        {
            IndexListing listing =
                await store.ListIndexesAsync(ReadConsistency.ConsistentPrefix, token).ConfigureAwait(false);
            return new([.. listing.Indexes.Select(info => info.Definition)]);
        }
        catch (Exception error) when (error is NotSupportedException or AccessDeniedException
            || (error is KeyValueStoreException refusal && IndexWaits.IsMissing(refusal)))
        {
            // The store cannot have indexes, or the caller has no right in it and its write will be denied.
            return new([]);
        }
    }

    /// <summary>Says why a value is not a JSON object; null if it is one.</summary>
    public static string? FlawOf(ReadOnlySpan<byte> value)
    {
        if (value.IsEmpty)
        {
            return "it is empty";
        }

        if (!Utf8.IsValid(value) || value.StartsWith("\uFEFF"u8))
        {
            return "it is not UTF-8 without a byte order mark";
        }

        try
        {
            Utf8JsonReader reader = new(value, AnyDepth);
            reader.Read();
            JsonTokenType first = reader.TokenType;
            reader.Skip();

            // This throws if anything follows the first value.
            reader.Read();
            return first switch
            {
                JsonTokenType.StartObject => null,
                JsonTokenType.StartArray => "it is an array",
                JsonTokenType.String => "it is a string",
                JsonTokenType.Number => "it is a number",
                JsonTokenType.Null => "it is null",
                _ => "it is a boolean",
            };
        }
        catch (JsonException error)
        {
            return $"it is not valid JSON at byte {error.BytePositionInLine + 1} of its line {error.LineNumber + 1}";
        }
    }

    /// <summary>Finds an index that covers a key and cannot read its value, and explains that; null if none does.
    /// </summary>
    public (IndexDefinition Index, string Problem)? FindRefusal(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        foreach (IndexDefinition index in _indexes)
        {
            if (key.StartsWith(index.PrefixBytes) && FlawOf(value) is { } flaw)
            {
                return (index, $"Index {index} covers key {ImportFormatException.Quote(key)}, so its value must be a "
                    + $"JSON object, but {flaw}.");
            }
        }

        return null;
    }
}
