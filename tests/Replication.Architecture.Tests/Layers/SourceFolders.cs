using System.Reflection;
using System.Text.RegularExpressions;

namespace Replication.Architecture.Tests.Layers;

/// <summary>Finds where types are declared. A moved type keeps its namespace, so the name does not tell.</summary>
internal static partial class SourceFolders
{
    /// <summary>Maps the full name of each type to its file, from the folder of the project.</summary>
    public static Dictionary<string, string> Of(string project)
    {
        Dictionary<string, string> files = new(StringComparer.Ordinal);
        foreach (string file in Repository.CSharpFiles)
        {
            if (file.Split('/') is ["src", var owner, .. var path] && owner == project)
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

    /// <summary>Lists the uses between the project's own types, each with the two files.</summary>
    public static IEnumerable<(string From, string To, UsedMember Use)> UsesIn(string project)
    {
        Dictionary<string, string> files = Of(project);
        using CompiledUses uses = new(Assembly.Load(project).Location);
        return
        [
            .. from use in uses.All()
               let user = files.GetValueOrDefault(use.User.Split('`')[0])
               let target = files.GetValueOrDefault(use.Target.Split('`')[0])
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
