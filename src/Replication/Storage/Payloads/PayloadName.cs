using System.Globalization;
using Replication.Storage.Files;

namespace Replication.Storage.Payloads;

/// <summary>Names a payload file by its group, and by the generation and number that it has as a value file.</summary>
internal readonly record struct PayloadName(GroupId Group, long Generation, long Number)
{
    private const string Extension = ".payload";

    public static bool IsOne(string path) => path.EndsWith(Extension, StringComparison.Ordinal);

    /// <summary>Gets the group's id in a path, as the group's own folder spells it.</summary>
    public static string GroupIn(string path) => FilePath.Name(path).Split('-')[0];

    public string PathIn(string directory) => FilePath.Combine(
        directory, string.Create(CultureInfo.InvariantCulture, $"{Group}-{Generation}-{Number:D8}{Extension}"));
}
