using System.Text.RegularExpressions;

namespace Replication.Architecture.Tests.Layers;

/// <summary>Finds where types are declared. A moved type keeps its namespace, so the name does not tell.</summary>
internal static partial class SourceFolders
{
    /// <summary>Maps the full name of each type to its top folder, or to its file in the project's root.</summary>
    public static Dictionary<string, string> Of(string project)
    {
        Dictionary<string, string> folders = new(StringComparer.Ordinal);
        foreach (string file in Repository.CSharpFiles)
        {
            if (file.Split('/') is ["src", var owner, var folder, ..] && owner == project)
            {
                string text = Repository.Read(file);
                string space = NamespaceLine().Match(text).Groups[1].Value;
                foreach (Match type in TypeLine().Matches(text))
                {
                    folders[$"{space}.{type.Groups[1].Value}"] = folder;
                }
            }
        }

        return folders;
    }

    [GeneratedRegex(@"^namespace ([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex NamespaceLine();

    [GeneratedRegex(
        @"^(?:public|internal) (?:[a-z]+ )*(?:class|struct|interface|enum|record|delegate \S+) ([A-Z]\w*)",
        RegexOptions.Multiline)]
    private static partial Regex TypeLine();
}
