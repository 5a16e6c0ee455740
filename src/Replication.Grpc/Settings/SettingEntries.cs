using Replication.Parsing;
using Replication.Runtime;
using Replication.Settings;

namespace Replication.Grpc.Settings;

/// <summary>Turns the text, array or object of a setting with several entries into one text for each, in the form of
/// its flag.</summary>
internal static class SettingEntries
{
    /// <summary>Reads <c>1=a,2=b</c>, an array of such texts, or an object by node id.</summary>
    public static IEnumerable<SettingValue> PerNode(SettingKey key) => key is { Value: { } text, Children: [] }
        ? text.Length == 0 && key.Source.SkipsEmptyValues ? [] : Split(key, text)
        : key.Elements.SelectMany(Nodes);

    /// <summary>Reads members, which may also be objects. Text replaces all earlier members, which an empty entry
    /// signals.</summary>
    public static IEnumerable<SettingValue> Members(SettingKey key) => key.Value is { Length: > 0 } text
        ? [new(key, ""), .. Split(key, text.TrimEnd(',', ' '))]
        : key.Elements.SelectMany(member => member.Children.Count == 0 ? Nodes(member) : [Member(member)]);

    /// <summary>Reads a copy rule: a list, or an object.</summary>
    public static IEnumerable<SettingValue> Rule(SettingKey key) => key.Exists ? [new(key, RuleText(key))] : [];

    /// <summary>Reads <c>a:RULE;b:RULE</c>, an array of such texts, or an object by group name.</summary>
    public static IEnumerable<SettingValue> GroupRules(SettingKey key) =>
        from entry in key.Elements
        from text in entry.Path == key.Path || (key.IsArray && entry.Value?.Contains(':') == true)
            ? entry.Text.Split(';', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
            : [$"{entry.Name}:{RuleText(entry)}"]
        select new SettingValue(entry, text, text.Split(':')[0]);

    /// <summary>Reads <c>east=a:1,b:1;west=c:1</c>, an array of its parts, or an object by cluster name.</summary>
    public static IEnumerable<SettingValue> Clusters(SettingKey key) => key.Value is not null || key["0"].Exists
        ? SettingText.SplitClusters(key.List).Select(text => new SettingValue(key, text, text.Split('=')[0].Trim()))
        : key.Children.Where(cluster => cluster.List.Length > 0)
            .Select(cluster => new SettingValue(cluster, $"{cluster.Name}={cluster.List}", cluster.Name));

    /// <summary>Reads <c>STORE:NAME=VALUE</c>, or an object of settings for each store.</summary>
    public static IEnumerable<SettingValue> StoreOverrides(SettingKey key) =>
        from store in key.Elements
        from entry in store.Path == key.Path ? [store] : store.Elements
        let text = entry.Path == key.Path ? entry.Text : $"{entry.Path[(key.Path.Length + 1)..]}={entry.Text}"
        let parts = entry.At(() => SettingText.StoreOverride(text))
        select new SettingValue(entry, text, $"{parts.Store}:{parts.Name.Replace("-", "", StringComparison.Ordinal)}");

    private static IEnumerable<SettingValue> Nodes(SettingKey entry) =>
        Split(entry, entry.Text.Split(',')[0].Contains('=') ? entry.Text : $"{entry.Name}={entry.Text}");

    private static SettingValue[] Split(SettingKey key, string text) => key.At(() => Array.ConvertAll(
        SettingText.SplitNodes(text), node => new SettingValue(key, node, $"{SettingText.PerNode(node).Key}")));

    private static SettingValue Member(SettingKey member)
    {
        member.Only("Address", "Priority", "Region", "IsWitness");
        string text = $"{member.Name}={member.Required("Address")},{member["Priority"].Parse(Quantities.Count, 1)}"
            + member["Region"].Parse(region => $",region={region.Trim()}", "")
            + (member["IsWitness"].Parse(SettingText.Flag, false) ? ",witness" : "");
        return new(member, text, member.Name);
    }

    private static string RuleText(SettingKey key) =>
        key.Children.Count == 0 || key.IsArray ? key.List : $"{CopyRuleSection.Read(key)}";
}
