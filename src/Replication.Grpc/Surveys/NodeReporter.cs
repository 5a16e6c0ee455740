using System.Collections.Concurrent;
using System.Reflection;
using Replication.Geo;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Security;
using Replication.Hosting;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Raft;
using Replication.Runtime;
using Replication.Storage.Engine;
using Replication.Transport;
using GroupStatus = Replication.Hosting.GroupStatus;

namespace Replication.Grpc.Surveys;

/// <summary>Builds a node's report from published state, without waiting for a group or the disk. Thread-safe.
/// </summary>
internal sealed class NodeReporter(
    Guid clusterId, NodeAddresses addresses, Func<TlsCredentials> credentials, RequestCounter requests)
{
    private static readonly string Version = typeof(ReplicaHost).Assembly
        .GetCustomAttribute<AssemblyInformationalVersionAttribute>()!.InformationalVersion.Split('+')[0];

    /// <summary>Gets or sets the host; null while the node starts.</summary>
    public ReplicaHost? Host { get; set; }

    /// <summary>Gets or sets the members of all groups.</summary>
    public IReadOnlyList<ClusterMember> Members { get; set; } = [];

    /// <summary>Gets where this node serves the etcd API, by store.</summary>
    public ConcurrentDictionary<string, string> EtcdUrls { get; } = new();

    public StartupFiles? Files { get; set; }

    public Guid ClusterId => clusterId;

    /// <returns>Null while the node starts.</returns>
    public NodeReport? Create(Func<GroupStatus, bool> isVisible, bool includeActivity = false)
    {
        if (Host is not { } host)
        {
            return null;
        }

        HostVitals vitals = host.Vitals;
        NodeReport report = new()
        {
            NodeId = host.NodeId.Value,
            ClusterId = clusterId.ToString(),
            Version = Version,
            Protocol = PeerMessageCodec.VersionMax,
            UnixTimeMs = vitals.UtcNow.ToUnixTimeMilliseconds(),
            UptimeMs = (long)host.Uptime.TotalMilliseconds,
            Fault = host.Fault?.Message ?? "",
            DamagedFile = host.Scrub.DamagedFile ?? "",
            FileAccessProblem = host.Scrub.AccessProblem ?? "",
            UnusableFiles = { Files?.Unusable ?? [] },
            Members = { Members.OrderBy(member => member.NodeId).Select(Describe) },
            Flushes = new()
            {
                Count = vitals.Flushes.Count,
                Seconds = vitals.Flushes.Seconds,
                TypicalUs = (long)vitals.Flushes.Typical.TotalMicroseconds,
                MaxUs = (long)vitals.Flushes.Max.TotalMicroseconds,
                StalledUs = (long)vitals.Flushes.Stalled.TotalMicroseconds,
            },
            IndexBytes = vitals.IndexBytes,
            MaxIndexBytes = vitals.IndexBytes > 0 ? vitals.MaxIndexBytes : long.MaxValue,
            DiskReserveBytes = vitals.DiskReserveBytes,
        };
        foreach (MemberReport member in report.Members.Where(member => member.NodeId != report.NodeId))
        {
            member.IsConnected = host.Network.IsConnectedTo(new(member.NodeId));
            if ((host.Network as IPeerOutages)?.OutageOf(new(member.NodeId)) is var (duration, reason, isRefused))
            {
                member.DisconnectedMs = (long)duration.TotalMilliseconds;
                (member.ConnectionError, member.IsRefused) = (reason ?? "", isRefused);
            }
        }

        if (vitals.DiskAvailableBytes >= 0)
        {
            report.DiskAvailableBytes = vitals.DiskAvailableBytes;
        }

        if (host.Encryption is var (keyId, hasPlainText, problem))
        {
            report.Encryption = new() { KeyId = keyId, HasPlainText = hasPlainText, Problem = problem ?? "" };
        }

        if (host.UnconfirmedClockJump is { } jump)
        {
            report.TrustedUnixTimeMs = jump.TrustedTime.ToUnixTimeMilliseconds();
        }

        report.Certificates.AddRange(credentials().Chain.Select(certificate => new CertificateReport
        {
            Subject = certificate.Subject,
            NotBeforeUnixMs = new DateTimeOffset(certificate.NotBefore.ToUniversalTime()).ToUnixTimeMilliseconds(),
            NotAfterUnixMs = new DateTimeOffset(certificate.NotAfter.ToUniversalTime()).ToUnixTimeMilliseconds(),
        }));
        report.Groups.AddRange(
            from name in host.Groups
            let hosted = host.FindGroup(name)
            where hosted is not null
            let status = hosted.Client.Status
            where isVisible(status)
            select Describe(hosted, status));
        if (host.BackupStatus is { } backup)
        {
            report.Backup = BackupHealth.ReportOf(backup, showsError: report.Groups.Count == host.Groups.Count);
        }

        if (includeActivity)
        {
            HashSet<string> visible = [.. report.Groups.Select(group => group.Status.Group)];
            report.Activity = requests.Read(visible.Contains);
        }

        return report;
    }

    /// <summary>Adds this node's copy of the record, the standby's state and the placement to its report.</summary>
    public NodeReport? WithPlacement(NodeReport? report, Func<string, bool> isVisible, bool plans = false)
    {
        report?.Record = RecordReporter.Describe(Host!, isVisible);
        report?.Protection = ProtectionReporter.Describe(Host!, isVisible);
        report?.UnusedSettings.AddRange(UnusedSettings.Of(Host!).Where(setting => isVisible(setting.Name)));
        report?.Placement = Host?.ClusterCalls.Describe(plans)?.ToApi(isVisible);
        return report;
    }

    private static PeerReport Describe(PeerStatus peer) => new()
    {
        NodeId = peer.Peer.Value,
        MatchIndex = peer.MatchIndex.Value,
        IsActive = peer.IsActive,
        NeedsSnapshot = peer.Mode == ProgressMode.Snapshot,
    };

    private static IndexCounts Count(Replication.IndexInfo[] indexes)
    {
        IndexInfo[] invalid = Array.FindAll(indexes, index => index.State == IndexState.Invalid);
        return new()
        {
            Invalid = invalid.Length,
            Unusable = invalid.Count(index => !IsReplacement(index)
                && (!index.IsEnforced || index.OversizedItems + index.UnreadableItems + index.OutdatedItems > 0)),
            Replacements = invalid.Count(IsReplacement),
            DuplicateValues = invalid.Sum(index => index.DuplicateValues),
            OversizedItems = invalid.Sum(index => index.OversizedItems),
            UnreadableItems = invalid.Sum(index => index.UnreadableItems),
            OutdatedItems = invalid.Sum(index => index.OutdatedItems),
        };

        bool IsReplacement(Replication.IndexInfo index) =>
            index is { IsEnforced: false, Definition: { Version: 2, Rules.Upgrades: [] } }
            && Array.Exists(indexes, old =>
                old is { IsEnforced: true, Definition.Version: 1 } && old.Definition.IsNamedLike(index.Definition));
    }

    private MemberReport Describe(ClusterMember member) => new()
    {
        NodeId = member.NodeId.Value,
        Address = addresses.Find(member.NodeId)?.Address ?? "",
        PeerAddress = member.Address.OriginalString,
        Region = member.Region,
    };

    private GroupReport Describe(HostedGroup group, GroupStatus status)
    {
        NodeHint? leader = addresses.Find(status.Raft.Leader);
        GeoStatus? geo = group.Links?.Status;
        (long indexBytes, long grownBytes) = (group.Engine as LsmEngine)?.RecentSize ?? default;
        GroupReport report = new()
        {
            Status = status.ToApi(leader),
            Kind = group.Store is not null ? GroupReport.Types.Kind.Store
                : group.Log is not null ? GroupReport.Types.Kind.Log
                : GroupReport.Types.Kind.StateMachine,
            Members = status.Raft.ToApi(status.Name, leader, status.IsPlaced),
            CommitRule = status.CommitRule.ToString(),
            EtcdUrl = EtcdUrls.GetValueOrDefault(status.Name, ""),
            Revision = geo?.Revision ?? 0,
            Peers = { status.Peers.Select(Describe) },
            GeoRole = LinkResponses.RoleOf(geo?.Role),
            Epoch = geo?.Epoch ?? 0,
            IsSeeding = geo?.IsSeeding ?? false,
            IsActiveActive = geo?.ActiveActive is not null,
            Links = { geo?.Links.Select(LinkResponses.Of) ?? [] },
            IndexBytes = indexBytes,
            GrownBytes = grownBytes,
            CopyBytes = group.Client.IsWitness ? 0 : group.Client.Snapshots?.CopyBytes ?? 0,
            RefusedCopyBytes = group.Client.Snapshots?.RefusedBytes ?? 0,
            AllowsDroppingTables = group.Client.Repair is { Grants.IsEnabled: true },
            HasDroppedTables = group.Client.Repair is { Drop.IsDropped: true },
            SnapshotError = group.Client.Snapshots?.Failure?.Message ?? "",
            Log = group.Client.IsWitness ? null : group.Log?.LocalInfo?.ToApi(),
        };
        if (group.Links?.Replica.State is { Role: GeoRole.Fenced, IsFailingBack: false, StoppedAfter: long cut })
        {
            report.StoppedAfter = cut;
        }

        if (group.LogMachine?.PublishedHead is LogHead head
            && RetentionRules.IsHeld(head, group.Client.UtcUnixMilliseconds))
        {
            report.RetentionConsumers.AddRange(RetentionRules.ConsumersAtStart(head));
            report.RetentionLinks.AddRange(RetentionRules.LinksAtStart(head));
        }

        if (Host?.Outboxes.Find(group) is { } sample)
        {
            report.Queues.AddRange(sample.Queues.Select(queue => new QueueReport
            {
                Name = queue.Name,
                Backlog = queue.Backlog,
                OldestAgeMs = (long)queue.OldestAgeAt(sample.At).TotalMilliseconds,
                Running = queue.Running,
                Dead = queue.Dead,
            }));
            report.Outboxes.AddRange(sample.Logs.Select(log => new OutboxReport
            {
                Log = Uri.UnescapeDataString(log.Log),
                Events = log.Events,
                OldestAgeMs = (long)sample.AgeOf(log).TotalMilliseconds,
            }));
            report.Jobs.AddRange(sample.Jobs.Select(WorkReports.Of));
        }

        if (group is { Store: not null, Engine: LsmEngine engine, Client.IsWitness: false })
        {
            (report.KeyCount, report.DataBytes) = (engine.Keys, engine.DataBytes);
            IndexInfo[] indexes = group.Store.LocalIndexes;
            report.Indexes = indexes is [] ? null : Count(indexes);
            report.UnreadyIndexes.AddRange(
                indexes.Where(index => index.State != IndexState.Ready).Select(WorkReports.Of));
        }

        return report;
    }
}
