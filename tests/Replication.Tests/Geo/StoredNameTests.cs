using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Replication.Backup.Format;
using Replication.Cluster.Standby;
using Replication.Geo.State;
using Replication.Kv.Machine;

namespace Replication.Tests.Geo;

/// <summary>Pins the JSON names and enum numbers on disk and on the wire. The golden files may gain lines. A changed
/// or removed line breaks existing data.</summary>
public sealed class StoredNameTests
{
    [Fact]
    public void Link_state_commands_and_messages_keep_their_names_and_numbers() => GoldenFile.AssertEqual(
        "Geo", "link-names.golden.txt",
        Describe(LinkJson.Default.Options, typeof(LinkMessage), typeof(GeoState))
            .Union(Describe(LinkCommandJson.Default.Options, typeof(LinkCommand))).Order(StringComparer.Ordinal)
            .Concat(NumbersOf(typeof(StoreCommandKind))));

    [Fact]
    public void Standby_records_and_messages_keep_their_names_and_numbers() => GoldenFile.AssertEqual(
        "Geo", "standby-names.golden.txt", Describe(StandbyJson.Default.Options, typeof(StandbyMessage)));

    [Fact]
    public void Backup_manifests_keep_their_names() => GoldenFile.AssertEqual(
        "Geo", "manifest-names.golden.txt", Describe(ManifestJson.Default.Options, typeof(Manifest)));

    private static IEnumerable<string> NumbersOf(Type type) => Enum.GetValues(type).Cast<Enum>()
        .Select(value => $"{type.Name}.{value} = {Convert.ToInt64(value, CultureInfo.InvariantCulture)}");

    private static SortedSet<string> Describe(JsonSerializerOptions options, params Type[] roots)
    {
        SortedSet<string> lines = new(StringComparer.Ordinal);
        Array.ForEach(roots, root => Visit(root));
        return lines;

        string Visit(Type type)
        {
            type = Nullable.GetUnderlyingType(type) ?? type;
            JsonTypeInfo info = options.GetTypeInfo(type);
            lines.UnionWith(type.IsEnum ? NumbersOf(type) : []);
            foreach (JsonPropertyInfo property in info.Properties.Where(property => property.Get is not null))
            {
                lines.Add($"{type.Name}.{property.Name}: {Visit(property.PropertyType)}");
            }

            return info.ElementType is { } element ? Visit(element) + "[]" : type.Name;
        }
    }
}
