using System.Text.RegularExpressions;

namespace Replication.Architecture.Tests.Layers;

/// <summary>Finds where types are declared. A moved type keeps its namespace, so the name does not tell.</summary>
internal static partial class SourceFolders
{
    /// <summary>Gets the two projects that share their folders: a topic has its shared types in the first, and what
    /// only a node needs in the second.</summary>
    public static string[] CoreAndEngine { get; } = ["Replication.Core", "Replication"];

    /// <summary>Maps the full name of each type to its file, from the folder of its project.</summary>
    public static Dictionary<string, string> Of(params string[] projects)
    {
        Dictionary<string, string> files = new(StringComparer.Ordinal);
        foreach (string file in Repository.CSharpFiles)
        {
            if (file.Split('/') is ["src", var owner, .. var path] && projects.Contains(owner))
            {
                string text = Repository.Read(file);
                string space = NamespaceLine().Match(text).Groups[1].Value;
                foreach (Match type in TypeLine().Matches(text))
                {
                    files[$"{space}.{type.Groups[1].Value}"] = string.Join('/', path);
                }
            }
        }

        return files;
    }

    /// <summary>Lists the uses between the projects' own types, each with the two files.</summary>
    public static IEnumerable<(string From, string To, UsedMember Use)> UsesIn(params string[] projects)
    {
        Dictionary<string, string> files = Of(projects);
        return
        [
            .. from use in CompiledUses.In(projects)
               let user = files.GetValueOrDefault(use.User.Split('`')[0])
               let target = files.GetValueOrDefault(use.Target.Split('`', '+')[0])
               where user is not null && target is not null
               select (user, target, use),
        ];
    }

    [GeneratedRegex(@"^namespace ([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex NamespaceLine();

    [GeneratedRegex(
        @"^(?:public|internal) (?:[a-z]+ )*(?:class|struct|interface|enum|record|delegate \S+) ([A-Z]\w*)",
        RegexOptions.Multiline)]
    private static partial Regex TypeLine();
}
