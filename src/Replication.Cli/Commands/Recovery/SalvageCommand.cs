using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Hosting;
using Replication.Salvage;

namespace Replication.Cli.Commands;

/// <summary>Saves what is intact in a damaged data directory, and lists what may be lost.</summary>
internal static class SalvageCommand
{
    private static readonly Option<string> To =
        CommandLine.Option("--to", "DIRECTORY", "an empty or new directory for the saved data", text => text);

    public static Command Create(string[] settings)
    {
        Command command = new Command("salvage", "Save what is intact in a damaged data directory as a new cluster.")
            .With(To, EpochOption.Option).WithSettings([.. settings, "ClusterId", "Member"]);
        command.Options.Single(option => option.Name == "--cluster-id").Description =
            "the cluster, if the directory has lost its identity";
        command.Options.Single(option => option.Name == "--member").Description =
            "this node's id and address, if the directory has lost its identity";
        return command.WithConfig().WithHiddenSettings().Runs(ExecuteAsync);
    }

    private static async Task<ExitCode> ExecuteAsync(ParseResult parsed)
    {
        NodeSettings settings = SettingSources.Read(parsed);
        string source = OfflineDirectory.PathOf(settings);
        RequiredSettings.Need(parsed.GetValue(To) is null or "", To.Name);
        string target = Path.GetFullPath(parsed.GetValue(To)!);

        // This ignores case on Windows and macOS, as their file systems do.
        string relative = Path.GetRelativePath(source, target);
        if (!Path.IsPathRooted(relative) && relative.Split(Path.DirectorySeparatorChar)[0] != "..")
        {
            throw new NodeException(
                ExitCode.BadSetting, $"--to {target} is inside the data directory. Choose a directory outside it.");
        }

        if (File.Exists(target))
        {
            throw new NodeException(ExitCode.BadSetting, $"--to {target} is a file. Give an empty or new directory.");
        }

        using IDisposable interrupt = Terminal.OnInterrupt($"The salvage is unfinished. Empty {target} and repeat it.");
        ClusterMember? node = settings.Members.Values.FirstOrDefault(
            member => settings.Members.Count == 1 || member.NodeId == settings.Host.NodeId);
        DirectorySalvage salvage = new(new PhysicalFileSystem(source), new PhysicalFileSystem(target))
        {
            Keys = settings.Host.Keys,
            GroupNames = settings.Hosted,
            Epoch = parsed.GetValue(EpochOption.Option) ?? 0,
            Node = node is null || settings.Host.ClusterId == Guid.Empty ? null : (settings.Host.ClusterId, node),
        };
        SalvageReport report = await Terminal.WithProgressAsync("Salvaging", salvage.RunAsync(CancellationToken.None));
        BackupCommands.Warn(report.Warnings.Concat(report.Groups.SelectMany(group => group.Warnings)));
        Print(report, parsed.GetValue(CommandLine.Json));
        int lossy = report.Groups.Count(group => group.Losses.Count > 0);
        await Console.Error.WriteLineAsync(
            (lossy == 0 ? "Every key and record of this node was saved. "
                : $"{lossy} of {report.Groups.Count} groups may have lost data. Keep the list: it is not stored. ")
            + "The original is unchanged. The new directory is a cluster of its own, which the old nodes refuse. "
            + $"Start it with the node's other settings: {Tool.Name} run --node-id {report.Identity.NodeId} "
            + $"--cluster-id {report.Identity.ClusterId} --data-directory {target}"
            + (settings.Host.EncryptionKey is { } key ? $" --encryption-key {key}" : ""));
        return lossy == 0 ? ExitCode.Stopped : ExitCode.Lost;
    }

    private static void Print(SalvageReport report, bool isJson)
    {
        var rows = report.Groups.SelectMany(group => group.Losses.DefaultIfEmpty(), (group, loss) => (group, loss));
        if (isJson)
        {
            foreach ((GroupReport group, Loss? loss) in rows)
            {
                Console.WriteLine(JsonOf(group, loss).ToJsonLine());
            }

            return;
        }

        Terminal.WriteTable(
            ["GROUP", "SAVED AS", "LOSS", "RANGE", "EFFECT"],
            rows.Select(row => new[]
            {
                row.group.Name, StateOf(row.group), KindOf(row.loss), RangeOf(row.loss), EffectOf(row.loss),
            }));
    }

    private static string StateOf(GroupReport group) =>
        group.IsRebuilt ? "rebuilt" : group.Losses is [{ Kind: LossKind.Missing or LossKind.Elsewhere }] ? "nothing"
        : "copy";

    private static string KindOf(Loss? loss) => loss?.Kind.ToString().ToLowerInvariant() ?? "none";

    private static JsonObject JsonOf(GroupReport group, Loss? loss)
    {
        JsonObject json = new() { ["group"] = group.Name, ["savedAs"] = StateOf(group), ["loss"] = KindOf(loss) };
        if (loss?.Keys is { } keys)
        {
            json.Add(DataText.Property("from", keys.From.Span));
            json.Add(DataText.Property("to", keys.To.Span));
        }

        if (loss?.Positions is (long first, long last))
        {
            (json["first"], json["last"]) = (first, last == long.MaxValue ? null : last);
        }

        return json;
    }

    private static string RangeOf(Loss? loss) => loss switch
    {
        null or { Kind: LossKind.Metadata } => "-",
        { Keys: { } keys } when !keys.From.IsEmpty || !keys.To.IsEmpty => RangeOf(keys),
        { Positions: (long first, long.MaxValue) } => $"positions from {first}",
        { Positions: (long first, long last) } => $"positions {first} to {last}",
        _ => "everything",
    };

    private static string RangeOf(KeyRange keys)
    {
        string from = $"'{DataText.Escape(keys.From.Span)}'";
        return keys.To.Span switch
        {
            [] => $"from {from}",
            [.. var last, 0] when last.SequenceEqual(keys.From.Span) => from,
            [.. var last, 0] => $"from {from} through '{DataText.Escape(last)}'",
            var end => $"from {from} before '{DataText.Escape(end)}'",
        };
    }

    private static string EffectOf(Loss? loss) => loss?.Kind switch
    {
        null => "-",
        LossKind.Missing => loss.Positions is null ? "missing" : "replaced by marked records",
        LossKind.Rows => "may be missing, out of date or back from deletion",
        LossKind.Dependent => "a write that depended on lost data may have had another result",
        LossKind.Writes when loss.Positions is not null => "may be missing, or at other positions",
        LossKind.Writes => "writes may be lost: data may be missing, out of date or back from deletion",
        LossKind.Metadata => "leases may be missing or back from their end",
        LossKind.Lease => "its lease is lost: it expires an hour after the start unless it is renewed",
        _ => "this node has no complete replica, so the group is unavailable",
    };
}
