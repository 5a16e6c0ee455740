using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Generated;

/// <summary>An application's own serializer options, as changes to the general defaults.</summary>
[Flags]
public enum Settings
{
    /// <summary>The application passes no options.</summary>
    LibraryDefaults = 0,
    Own = 1 << 0,
    Web = 1 << 1,
    SnakeCase = 1 << 2,
    OmitNulls = 1 << 3,
    OmitDefaults = 1 << 4,
    IncludeFields = 1 << 5,
    EnumNames = 1 << 6,
    QuotedNumbers = 1 << 7,
    NamedFloats = 1 << 8,
    Populate = 1 << 9,
    CamelCaseKeys = 1 << 10,
    IgnoreReadOnly = 1 << 11,
    DisallowUnmapped = 1 << 12,
    IndentedAndUnescaped = 1 << 13,
}

public static class SettingsExtensions
{
    public static bool Has(this Settings settings, Settings any) => (settings & any) != 0;

    public static JsonSerializerOptions ToOptions(this Settings settings, IJsonTypeInfoResolver resolver)
    {
        JsonSerializerOptions options =
            new(settings.Has(Settings.Web) ? JsonSerializerDefaults.Web : JsonSerializerDefaults.General)
            {
                TypeInfoResolver = resolver,
                IncludeFields = settings.Has(Settings.IncludeFields),
                IgnoreReadOnlyProperties = settings.Has(Settings.IgnoreReadOnly),
                WriteIndented = settings.Has(Settings.IndentedAndUnescaped),
            };
        Set(Settings.SnakeCase, () => options.PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower);
        Set(Settings.OmitNulls, () => options.DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull);
        Set(Settings.OmitDefaults, () => options.DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault);
        Set(Settings.EnumNames, () => options.Converters.Add(new JsonStringEnumConverter<Color>()));
        Set(Settings.EnumNames, () => options.Converters.Add(
            new JsonStringEnumConverter<Rights>(JsonNamingPolicy.CamelCase)));
        Set(Settings.QuotedNumbers, () => options.NumberHandling =
            JsonNumberHandling.WriteAsString | JsonNumberHandling.AllowReadingFromString);
        Set(Settings.NamedFloats, () => options.NumberHandling |= JsonNumberHandling.AllowNamedFloatingPointLiterals);
        Set(Settings.Populate, () => options.PreferredObjectCreationHandling = JsonObjectCreationHandling.Populate);
        Set(Settings.CamelCaseKeys, () => options.DictionaryKeyPolicy = JsonNamingPolicy.CamelCase);
        Set(Settings.DisallowUnmapped, () => options.UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow);
        Set(Settings.IndentedAndUnescaped, () => options.Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping);
        options.MakeReadOnly();
        return options;

        void Set(Settings setting, Action change)
        {
            if (settings.Has(setting))
            {
                change();
            }
        }
    }
}
