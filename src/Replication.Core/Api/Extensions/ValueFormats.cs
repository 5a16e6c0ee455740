using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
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
    public static JsonTypeInfo<T> Json<T>() =>
        JsonSerializer.IsReflectionEnabledByDefault ? JsonFields.Options.GetTypeInfo<T>() : throw NoReflection<T>();

    /// <summary>Gets the metadata of the options, or of the default ones. Without a resolver it uses reflection, unless
    /// the application has turned that off.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Guarded by the feature switch.")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Guarded by the feature switch.")]
    public static JsonTypeInfo<T> JsonWith<T>(JsonSerializerOptions? options)
    {
        if (options?.TypeInfoResolver is not null)
        {
            return Resolve(new(options));
        }

        if (JsonSerializer.IsReflectionEnabledByDefault)
        {
            return options is null
                ? Json<T>()
                : Resolve(new(options) { TypeInfoResolver = new DefaultJsonTypeInfoResolver() });
        }

        throw NoReflection<T>();

        static JsonTypeInfo<T> Resolve(JsonSerializerOptions copy)
        {
            copy.MakeReadOnly();
            return copy.GetTypeInfo<T>();
        }
    }

    private static InvalidOperationException NoReflection<T>() => new(
        $"There is no JSON metadata for {typeof(T).Name}, because PublishAot or PublishTrimmed turns reflection off. A "
        + "file-based app sets PublishAot by default: add the line '#:property PublishAot=false'. Or pass the "
        + "JsonTypeInfo of a JsonSerializerContext, or its Options as SerializerOptions.");
}
