using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json.Serialization.Metadata;

namespace Replication;

/// <summary>The encodings of the extension methods. Stored data depends on them.</summary>
internal static class ValueFormats
{
    public const string UsesReflection =
        "The serializer uses reflection. For trimming and AOT, use a JSON overload that takes a JsonTypeInfo.";

    // The default encoding replaces invalid characters, which would map different strings to one key.
    private static readonly UTF8Encoding StrictUtf8 = new(false, throwOnInvalidBytes: true);

    public static byte[] Encode(string text, [CallerArgumentExpression(nameof(text))] string? name = null)
    {
        ArgumentNullException.ThrowIfNull(text, name);
        return StrictUtf8.GetBytes(text);
    }

    public static string Decode(ReadOnlyMemory<byte> bytes) => StrictUtf8.GetString(bytes.Span);

    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static JsonTypeInfo<T> Json<T>() => (JsonTypeInfo<T>)JsonFields.Options.GetTypeInfo(typeof(T));
}
