using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Configuration;
using Replication.Settings;

namespace Replication.Federation.Registration;

/// <summary>Binds the options of a source type. The application chooses their class, so no table can list them.
/// </summary>
internal static class SourceOptionsBinder
{
    public const DynamicallyAccessedMemberTypes Bound = DynamicallyAccessedMemberTypes.All;

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "The type's members are kept.")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "The options of sources have only scalars.")]
    public static TOptions Bind<[DynamicallyAccessedMembers(Bound)] TOptions>(
        this IConfigurationSection section, string[] otherKeys)
    {
        RecordedKeys values = new(section.AsEnumerable(makePathsRelative: true)
            .ExceptBy(otherKeys, pair => pair.Key, StringComparer.OrdinalIgnoreCase));
        using ConfigurationRoot own = new([values]);

        // The binder's own error lists no valid keys, so it is left only the nested ones.
        _ = Get(isStrict: false);
        SettingKey.Of(section).Only([.. otherKeys.Union(values.Requested, StringComparer.OrdinalIgnoreCase)]);
        return Get(isStrict: true);

        TOptions Get(bool isStrict)
        {
            try
            {
                return own.Get<TOptions>(binder => binder.ErrorOnUnknownConfiguration = isStrict)
                    ?? throw new FormatException("the source has no settings");
            }
            catch (InvalidOperationException error)
            {
                throw new FormatException(error.Message, error);
            }
        }
    }

    /// <summary>Learns the valid keys from the binder, which asks for each property.</summary>
    private sealed class RecordedKeys : ConfigurationProvider
    {
        public RecordedKeys(IEnumerable<KeyValuePair<string, string?>> values) =>
            Data = values.ToDictionary(StringComparer.OrdinalIgnoreCase);

        public List<string> Requested { get; } = [];

        public override bool TryGet(string key, out string? value)
        {
            Requested.Add(key.Split(':')[0]);
            return base.TryGet(key, out value);
        }
    }
}
