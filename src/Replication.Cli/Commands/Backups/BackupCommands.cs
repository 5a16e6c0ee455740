using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Replication.Access;
using Replication.Backup;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Grpc.Api;
using Replication.Grpc.Surveys;
using Replication.Hosting;
using Replication.Kv.Shell;
using Replication.Parsing;
using Replication.Storage.Files;

namespace Replication.Cli.Commands;

/// <summary>Creates, verifies and restores backups.</summary>
internal static class BackupCommands
{
    private const string Where = BackupLocations.Form;

    public static readonly Argument<string> Location = CommandLine.Argument("LOCATION", Where, BackupLocations.Parse);
    private static readonly Option<string> To = CommandLine.Option("--to", "LOCATION", Where, BackupLocations.Parse);

    private static readonly Option<bool> Incremental =
        CommandLine.Flag("--incremental", "copy only the changes of stores and logs since the newest backup");

    private static readonly Option<bool> Compress = CommandLine.Flag("--compress", "compress the backup");

    private static readonly Option<bool> OmitHistory =
        CommandLine.Flag("--omit-history", "leave out the stores' history, which a restore to an earlier time needs");

    private static readonly Option<bool> AllowPlainText =
        CommandLine.Flag("--allow-plain-text", "back up an encrypted cluster without --encryption-key");

    private static readonly Option<bool> PlainDirectory =
        CommandLine.Flag("--plain-directory", "use --encryption-key only to open the backup");

    private static readonly Option<TimeSpan?> Hold = CommandLine.Option<TimeSpan?>(
        "--hold", "DURATION", "keep history this long for the next incremental backup, from 0s to 30d (8d)",
        text => Quantities.Duration(text));

    public static readonly Option<int?> Number =
        CommandLine.Number("--backup", "the number of a backup in the location", int.MaxValue);

    public static readonly Option<long?> Revision = CommandLine.Option<long?>(
        "--revision", "NUMBER", "restore the store to this revision", text => StoreText.Positive(text));

    public static readonly Option<HybridTimestamp?> Timestamp = CommandLine.Option<HybridTimestamp?>(
        "--timestamp", "TIME", "restore to an ISO 8601 time", text => StoreText.Timestamp(text));

    private static readonly Option<int?> Epoch =
        CommandLine.Number("--epoch", "the stores' lowest new epoch (default: above every backup's)", int.MaxValue);

    private static readonly Option<bool> AllowMissingEvents =
        CommandLine.Flag("--allow-missing-events", "restore a store although the backups lack events of its writes");

    private static readonly Option<bool> DryRun =
        CommandLine.Flag("--dry-run", "write nothing; print a new plan's id and each member's share");

    private static readonly Option<string> Plan =
        CommandLine.Option("--plan", "ID", "with several members: the id that --dry-run printed", text => text);

    private static readonly Option<string> S3Endpoint = CommandLine.Option(
        "--s3-endpoint", "URL", "an S3-compatible service (default: AWS_ENDPOINT_URL, or Amazon S3)", text => text);

    private static readonly Option<string> S3Region =
        CommandLine.Option("--s3-region", "NAME", "the bucket's region (default: AWS_REGION)", text => text);

    private static readonly Option<bool> S3SingleWriter =
        CommandLine.Flag("--s3-single-writer", "for a service without conditional writes; take one backup at a time");

    private static readonly Option<bool> TakeOver =
        CommandLine.Flag("--take-over", "make this cluster the owner of the location, with a full backup");

    public static Command Create()
    {
        Command create = new("create", "Back up a running cluster.") { To, Incremental, Hold, TakeOver };
        Command verify = new("verify", "Check and list the backups in a location.") { Location, Number };
        Command restore = new Command("restore", "Restore a backup as a founding node of a new cluster.") { Location }
            .WithSettings("DataDirectory", "ClusterId", "NodeId", "Member").With(Number, Revision, Timestamp, Epoch);
        restore.Options.Single(option => option.Name == "--member").Description =
            "this node's id and address; with --dry-run or --plan, those of all members";
        restore.With(AllowMissingEvents, DryRun, Plan).WithSettings("Policy").Options[^1].Description =
            "apply this policy's residency rules to the members' regions";
        AddKey(create.With(Compress, OmitHistory, AllowPlainText), "encrypt the backup with this key file");
        AddKey(verify.WithConfig(), "also authenticate and decrypt the backups with this key file");
        AddKey(restore.With(PlainDirectory), "open the backup and encrypt the data directory with this key file");
        foreach (Command command in new[] { create, restore })
        {
            Option groups = command.WithSettings("Groups").Options[^1];
            groups.Description = "the stores, logs and state machines, comma-separated (default: all)";
            groups.Aliases.Add("--store");
            groups.Aliases.Add("--log");
        }

        return new("backup", "Create, list, prune, verify or restore backups.")
        {
            ClientContext.Define(create.With(S3Endpoint, S3Region, S3SingleWriter), CreateAsync, hasStore: false),
            BackupPruneCommands.List().WithS3(),
            BackupPruneCommands.Prune().With(S3Endpoint, S3Region, S3SingleWriter),
            verify.WithS3().Runs(VerifyAsync),
            restore.WithS3().WithConfig().WithHiddenSettings().Runs(RestoreAsync),
            RestoreStoreCommand.Create().WithS3(),
        };
    }

    private static void AddKey(Command command, string description) =>
        command.WithSettings("EncryptionKey").Options[^1].Description = description;

    private static async Task CreateAsync(ClientContext context)
    {
        ParseResult parsed = context.Arguments;
        RequiredSettings.Need(parsed.GetValue(To) is null, To.Name);
        BackupOptions options = new() { Groups = GroupsOf(parsed), Incremental = parsed.GetValue(Incremental) };
        options.HoldDuration = parsed.GetValue(Hold) ?? options.HoldDuration;
        (options.Compress, options.AllowPlainText) = (parsed.GetValue(Compress), parsed.GetValue(AllowPlainText));
        (options.TakeOver, options.OmitHistory) = (parsed.GetValue(TakeOver), parsed.GetValue(OmitHistory));
        options.KeyWrapper = context.Settings.Host.Keys;
        await context.GetGroupsAsync();
        Warn(PrivateFiles.FindExposure(parsed.GetValue(To)) is { } exposure ? [exposure] : []);
        if (options is { KeyWrapper: null, AllowPlainText: false })
        {
            await RequirePlainClusterAsync(context);
        }

        BackupInfo backup = await RunAsync(parsed, parsed.GetValue(To)!, "Backing up", (storage, stop) =>
            context.Client.WatchTransferAsync(context.Client.BackupAsync(storage, options, stop)));
        Print(parsed, [backup]);
    }

    // The exporting node knows only about its own files.
    private static async Task RequirePlainClusterAsync(ClientContext context)
    {
        using ReplicationClient client = new(ClientContext.OptionsOf(context.Settings, context.Timeout));
        Survey survey = await Terminal.WithProgressAsync(
            "Querying nodes", client.CreateSurvey().RunAsync(context.Timeout, default));
        if (survey.Nodes.FirstOrDefault(node => node.Report?.Encryption is not null) is { } encrypted)
        {
            throw new NodeException(
                ExitCode.BadSetting,
                $"The cluster has an encrypted node ({encrypted.Id}), but the backup would be plain text. Encrypt it "
                + "with --encryption-key FILE, or allow that with --allow-plain-text.");
        }
    }

    private static async Task<ExitCode> VerifyAsync(ParseResult parsed)
    {
        IKeyWrapper? keys = SettingSources.ReadForClient(parsed).Host.Keys;
        IReadOnlyList<BackupInfo> backups = await RunAsync(
            parsed, parsed.GetValue(Location)!, "Verifying",
            (storage, stop) => BackupArchive.VerifyWithKeysAsync(storage, keys, parsed.GetValue(Number), stop));
        Print(parsed, backups);
        foreach (IGrouping<string, int> same in backups.GroupBy(DescribeCheck, backup => backup.Number))
        {
            string noun = same.Count() == 1 ? "Backup" : "Backups";
            await Console.Error.WriteLineAsync($"{noun} {string.Join(", ", same)}: {same.Key}");
        }

        return ExitCode.Stopped;
    }

    private static string DescribeCheck(BackupInfo backup) => backup switch
    {
        { Verification: BackupVerification.Authenticated } =>
            "all checksums match, and the key authenticated and decrypted every file.",
        { KeyId: null } => "all checksums match. The data is not encrypted.",
        _ => "all checksums match, but nothing was decrypted or authenticated. Add --encryption-key FILE for that.",
    };

    private static async Task<ExitCode> RestoreAsync(ParseResult parsed)
    {
        NodeSettings settings = SettingSources.ReadForClient(parsed);
        RestoreOptions options = new()
        {
            Backup = parsed.GetValue(Number),
            KeyWrapper = settings.Host.Keys,
            PlainDirectory = parsed.GetValue(PlainDirectory),
            Groups = GroupsOf(parsed),
            Revision = parsed.GetValue(Revision),
            Timestamp = parsed.GetValue(Timestamp),
            Epoch = parsed.GetValue(Epoch),
            AllowMissingEvents = parsed.GetValue(AllowMissingEvents),
            Members = settings.Ranked(settings.Members.Values),
            PlanId = parsed.GetValue(Plan),
        };

        // A node's configuration may have a policy and leave the region to its certificate. It must still restore.
        bool checksResidency = parsed.ValuesOf("--policy").Any() || parsed.GetValue(DryRun)
            || options.PlanId is not null || options.Members.Any(member => member.Region.Length > 0);
        if (checksResidency && settings.Network.Access is { HasPolicy: true } access)
        {
            AccessPolicy policy =
                access.PolicyFile is { } file ? AccessPolicy.Load(file) : AccessPolicy.Parse(access.PolicyText!);
            options.AllowsPlacement = (store, member) =>
                MemberPlacement.Allows(policy, store, member.Region.Length > 0 ? member.Region : null);
        }
        else if (settings.Network.Access is { HasPolicy: true })
        {
            Warn(["the configured policy's residency rules are not checked, because --member names no region."]);
        }

        return parsed.GetValue(DryRun)
            ? await PlanAsync(parsed, settings.Host.ClusterId, options)
            : await RestoreNodeAsync(parsed, settings, options);
    }

    private static async Task<ExitCode> PlanAsync(ParseResult parsed, Guid cluster, RestoreOptions options)
    {
        RequiredSettings.Need(cluster == Guid.Empty, "--cluster-id");
        RequiredSettings.Need(options.Members.Count == 0, "--member");
        ClusterRestorePlan plan = await RunAsync(parsed, parsed.GetValue(Location)!, "Planning", (storage, stop) =>
            BackupArchive.PlanRestoreAsync(storage, cluster, options, stop));
        PrintRows(parsed,
        [
            .. plan.Shares.Select(share => new JsonObject
            {
                ["node"] = share.NodeId.Value,
                ["groups"] = share.Groups.Count,
                ["bytes"] = share.Bytes,
                ["backup"] = plan.Backup,
                ["plan"] = plan.Id,
            }),
        ]);
        Warn(plan.Warnings);
        EpochOption.WarnAfterRestore(options.Epoch);
        await Console.Error.WriteLineAsync(
            $"Nothing was written. On every member, repeat this command with --plan {plan.Id} instead of --dry-run, "
            + "and with its own --node-id and --data-directory.");
        return ExitCode.Stopped;
    }

    private static async Task<ExitCode> RestoreNodeAsync(
        ParseResult parsed, NodeSettings settings, RestoreOptions options)
    {
        RequiredSettings.Check(settings);
        bool isShare = options.Members.Count > 1;
        ClusterMember node = options.Members.FirstOrDefault(member => member.NodeId == settings.Host.NodeId)
            ?? throw new ArgumentException($"--member must name this node, as {settings.Host.NodeId}=HOST:PORT.");
        if (isShare && options.PlanId is null)
        {
            throw new ArgumentException(
                "Without --plan, --member must name only this node. To restore a share on each member, run this "
                + "command once with --dry-run, which prints the plan's id.");
        }

        options.Warn = WarnOnce();
        IReadOnlyList<RestoredGroup> groups = await RunAsync(
            parsed, parsed.GetValue(Location)!, "Restoring", (storage, stop) => BackupArchive.RestoreAsync(
                storage, new PhysicalFileSystem(settings.DataDirectory), settings.Host.ClusterId, node, options, stop));
        PrintRows(parsed, [.. groups.Select(group => RowOf(group, parsed.GetValue(CommandLine.Json)))]);
        options.Warn(groups.SelectMany(group => group.Warnings));
        EpochOption.WarnAfterRestore(options.Epoch);
        await Console.Error.WriteLineAsync(
            (isShare
                ? "Restored this node's share; the table counts only its partitions. Restore the other members with "
                    + "the same plan, and start each"
                : $"Restored backup {groups[0].Backup}. Start the node, then add members")
            + ": replication run --node-id "
            + $"{node.NodeId} --cluster-id {settings.Host.ClusterId} --data-directory {settings.DataDirectory}"
            + (groups.FirstOrDefault(group => group.IsEtcd) is { } etcd
                ? $" --etcd IP:PORT --etcd-store {DataText.Printable(etcd.Name)}"
                : "")
            + (settings.Host.EncryptionKey is { } key && !options.PlainDirectory ? $" --encryption-key {key}" : ""));
        if (!isShare && groups.Any(group => group.Replicas is not null))
        {
            await Console.Error.WriteLineAsync(
                "Placed stores and logs have one replica until you run 'replication node add' for each further node, "
                + "and then 'replication rebalance'.");
        }

        return ExitCode.Stopped;
    }

    // Unlike a setting, a repeated option adds to the list: "--store a --log b" must not leave a out of a backup.
    private static string[] GroupsOf(ParseResult parsed) =>
        [.. parsed.ValuesOf("--groups").SelectMany(text => SettingText.Names(text))];

    public static async Task<T> RunAsync<T>(
        ParseResult parsed, string location, string activity, Func<IBackupStorage, CancellationToken, Task<T>> work)
    {
        IBackupStorage storage = BackupLocations.Open(
            location, parsed.GetValue(S3Endpoint), parsed.GetValue(S3Region), parsed.GetValue(S3SingleWriter));
        using var connection = storage as IDisposable;
        using StopSignals signals = new();
        try
        {
            return await Terminal.WithProgressAsync(activity, work(storage, signals.Requested));
        }
        catch (OperationCanceledException e) when (signals.Requested.IsCancellationRequested)
        {
            throw new NodeException(ExitCode.NotDone, $"{activity} was interrupted by {signals.Name}.", e);
        }
        catch (ReplicationException e) when (e is BackupException or NewerFormatException or EncryptionKeyException)
        {
            ExitCode code = (e as BackupException)?.Error switch
            {
                BackupError.Damaged => ExitCode.Corrupted,
                BackupError.FullBackupRequired => ExitCode.Compacted,
                BackupError.Unavailable => ExitCode.NotDone,
                _ => ExitCode.BadSetting,
            };
            throw new NodeException(code, e.Message, e);
        }
    }

    private static void Print(ParseResult parsed, IReadOnlyList<BackupInfo> backups)
    {
        PrintRows(parsed, [.. backups.SelectMany(backup => backup.Groups, RowOf)]);
        Warn(backups.SelectMany(backup => backup.Warnings, (backup, text) => $"backup {backup.Number}: {text}"));
    }

    public static void Warn(IEnumerable<string> warnings)
    {
        foreach (string warning in warnings.Distinct())
        {
            Console.Error.WriteLine(DataText.Printable($"Warning: {warning}"));
        }
    }

    /// <summary>Gets a function that prints the warnings which it has not printed yet.</summary>
    public static Action<IEnumerable<string>> WarnOnce()
    {
        HashSet<string> printed = [];
        return warnings =>
        {
            string[] fresh = [.. warnings.Except(printed)];
            printed.UnionWith(fresh);
            Warn(fresh);
        };
    }

    /// <summary>Adds the options that reach a location in S3.</summary>
    public static Command WithS3(this Command command) => command.With(S3Endpoint, S3Region);

    private static JsonObject RowOf(BackupInfo backup, GroupBackupInfo group)
    {
        JsonObject row = RowOf(group.Name, group.Kind, group.Position);
        row.Insert(0, "backup", backup.Number);
        (row["type"], row["bytes"]) = (group.IsIncremental ? "incremental" : "full", group.Bytes);
        (row["compressed"], row["key"]) = (backup.IsCompressed, backup.KeyId);
        if (backup.Verification != BackupVerification.None)
        {
            row["verified"] = backup.Verification == BackupVerification.Authenticated ? "authenticated" : "checksums";
        }

        row["earliest"] = group.EarliestTimestamp?.ToUtcText();
        if (group.OmitsHistory)
        {
            row["history"] = "omitted";
        }

        return WithLayout(row, group.Replicas, group.Partitions.Count);
    }

    // The operator reads the time as the start of the loss, so it is that of the partition which was copied first.
    private static JsonObject RowOf(RestoredGroup group, bool isJson)
    {
        StorePosition position = group.Partitions.Count == 0
            ? group.Position
            : new(0, 0, 0, new(group.Partitions.Min(part => part.Position.Timestamp.Value)));
        JsonObject row = WithLayout(RowOf(group.Name, group.Kind, position), group.Replicas, group.Partitions.Count);
        if (isJson && group.Partitions.Count > 0)
        {
            row["parts"] = new JsonArray(
                [.. group.Partitions.Select(JsonNode? (part) => RowOf(part.Name, part.Kind, part.Position))]);
        }

        return row;
    }

    private static JsonObject WithLayout(JsonObject row, int? replicas, int partitions)
    {
        if (replicas is not null)
        {
            row["replicas"] = replicas;
            row["partitions"] = partitions > 0 ? partitions : null;
        }

        return row;
    }

    private static JsonObject RowOf(string name, GroupKind kind, StorePosition position) => new()
    {
        ["group"] = name,
        ["kind"] = kind switch { GroupKind.KeyValueStore => "store", GroupKind.ReplicatedLog => "log", _ => "machine" },
        ["revision"] = position.HistoryId == 0 ? null : position.Revision,
        ["epoch"] = position.HistoryId == 0 ? null : position.Epoch,
        ["time"] = position.Timestamp == default ? null : position.Timestamp.ToUtcText(),
    };

    public static void PrintRows(ParseResult parsed, JsonObject[] rows)
    {
        if (parsed.GetValue(CommandLine.Json) || rows is [])
        {
            Array.ForEach(rows, row => Console.WriteLine(row.ToJsonLine()));
            return;
        }

        string[] columns = [.. rows.SelectMany(row => row.Select(cell => cell.Key)).Distinct()];
        Terminal.WriteTable(
            [.. columns.Select(CultureInfo.InvariantCulture.TextInfo.ToTitleCase)],
            rows.Select(row => Array.ConvertAll(columns, column => row[column]?.ToString() ?? "-")));
    }
}
