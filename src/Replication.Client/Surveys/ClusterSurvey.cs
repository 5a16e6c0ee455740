using Grpc.Core;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;

namespace Replication.Grpc.Surveys;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>Collects the reports of all members in parallel. It needs no quorum. Thread-safe.</summary>
/// <param name="seeds">The nodes to ask first. An id of 0 accepts any node.</param>
/// <param name="connect">Finds the channel to a node; null if the caller may not dial its address.</param>
/// <param name="time">The clock.</param>
internal sealed class ClusterSurvey(
    IReadOnlyList<MemberReport> seeds, Func<MemberReport, NodeChannel?> connect, TimeProvider time)
{
    // The most that a client keeps connections to.
    private const int MaxNodes = 128;

    private readonly (DateTimeOffset Time, long Timestamp) _origin = (time.GetUtcNow(), time.GetTimestamp());

    /// <summary>Gets where the report of the node that runs the survey comes from.</summary>
    public Func<NodeReport?>? Local { get; init; }

    /// <summary>Gets whether nodes are dialed at their peer addresses, which no load balancer shares.</summary>
    public bool DialsPeers { get; init; }

    public NodeReportRequest Request { get; init; } = new();

    private DateTimeOffset Now => _origin.Time + time.GetElapsedTime(_origin.Timestamp);

    /// <summary>Finds the channel to a node of a survey that started from a client's endpoints.</summary>
    public NodeChannel? ChannelTo(SurveyedNode node) => connect(new() { NodeId = node.Id, Address = node.Address });

    /// <summary>Asks the seeds, and every member as soon as a report names it.</summary>
    /// <param name="timeout">The time for each node.</param>
    /// <param name="cancellationToken">Cancels the survey.</param>
    /// <exception cref="ArgumentException">The seeds belong to different clusters.</exception>
    public async Task<Survey> RunAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        CallLimits limits = new(timeout, cancellationToken);
        Dictionary<string, Task<SurveyedNode>> calls = new(StringComparer.OrdinalIgnoreCase);
        Dictionary<int, SurveyedNode> reached = [];
        List<Task<SurveyedNode>> pending = [];
        if (Local?.Invoke() is { } own)
        {
            string address = own.Members.FirstOrDefault(member => member.NodeId == own.NodeId)?.Address ?? "";
            reached[own.NodeId] = new(own.NodeId, address, NodeState.Reported) { Report = own, ReceivedAt = Now };
        }

        Ask(seeds);
        Ask(MembersOf(reached.Values));
        while (pending.Count > 0)
        {
            Task<SurveyedNode> done = await Task.WhenAny(pending).ConfigureAwait(false);
            pending.Remove(done);
            SurveyedNode node = await done.ConfigureAwait(false);
            if (node.Report is { } report && IsOfCluster(node, reached.Values) && report.NodeId == node.Id)
            {
                reached.TryAdd(node.Id, node);
                if (reached.Values.SelectMany(known => known.Report!.Members)
                    .Any(member => !reached.ContainsKey(member.NodeId) && !calls.ContainsKey(KeyOf(member))))
                {
                    Ask(MembersOf(reached.Values));
                }
            }
        }

        return new([.. reached.Count == 0 ? calls.Values.Select(call => call.Result) : Merge(reached, calls)]);

        void Ask(IEnumerable<MemberReport> nodes)
        {
            foreach (MemberReport node in nodes)
            {
                if (!reached.ContainsKey(node.NodeId) && !calls.ContainsKey(KeyOf(node)) && calls.Count < MaxNodes)
                {
                    pending.Add(calls[KeyOf(node)] = AskAsync(node, limits));
                }
            }
        }
    }

    private string KeyOf(MemberReport node) => node.Address.Length > 0 && !DialsPeers ? node.Address : $"{node.NodeId}";

    // A node that is behind may still list removed members, so each group's newest view decides.
    private static IEnumerable<MemberReport> MembersOf(IEnumerable<SurveyedNode> reached)
    {
        Survey survey = new([.. reached]);
        HashSet<int> current = [.. survey.Groups.SelectMany(Survey.MembersOf).Select(member => member.NodeId)];
        current.UnionWith(survey.Placement.Nodes.Select(node => node.Id.Value));
        HashSet<GroupReport> newest = new(survey.Groups, ReferenceEqualityComparer.Instance);
        return survey.Nodes.OrderByDescending(node => node.Report!.Groups.Count(newest.Contains))
            .SelectMany(node => node.Report!.Members).DistinctBy(member => member.NodeId)
            .Where(member => current.Count == 0 || current.Contains(member.NodeId));
    }

    private IEnumerable<SurveyedNode> Merge(
        Dictionary<int, SurveyedNode> reached, Dictionary<string, Task<SurveyedNode>> calls) =>
        MembersOf(reached.Values)
            .Select(member => (reached.GetValueOrDefault(member.NodeId)
                ?? ResultFor(member, calls.GetValueOrDefault(KeyOf(member))?.Result, reached.Values)) with
            { Region = member.Region })
            .UnionBy(reached.Values, node => node.Id).OrderBy(node => node.Id);

    private SurveyedNode ResultFor(MemberReport member, SurveyedNode? result, IEnumerable<SurveyedNode> reached)
    {
        SurveyedNode failed = new(member.NodeId, member.Address, NodeState.Unreachable);
        return result switch
        {
            null => failed with { WasAsked = false, Error = $"A survey asks at most {MaxNodes} nodes." },
            { Report: null } => result with { Id = member.NodeId },
            { Report: var other } when FindOfOtherCluster(other, reached) is not null =>
                failed with { Error = "Its address leads to another cluster." },

            // The address was first dialed for an earlier owner.
            { Report: var own } when own.NodeId == member.NodeId => result with { Id = member.NodeId },
            { Report: var other } => failed with
            {
                WasAsked = DialsPeers || !MayBeBalancer(member, other, reached),
                Error = $"Its address leads to node {other.NodeId}.",
            },
        };
    }

    // Several nodes advertise a load balancer, and it is not where the peers reach the node that responded.
    private static bool MayBeBalancer(MemberReport member, NodeReport responder, IEnumerable<SurveyedNode> reached) =>
        reached.SelectMany(node => node.Report!.Members)
            .Any(other => other.NodeId != member.NodeId && AreSame(other.Address, member.Address))
        && !responder.Members.Any(own => own.NodeId == responder.NodeId && AreSame(own.PeerAddress, member.Address));

    private static bool AreSame(string left, string right) =>
        Uri.TryCreate(left, UriKind.Absolute, out Uri? one) && Uri.TryCreate(right, UriKind.Absolute, out Uri? other)
        && one == other;

    private static SurveyedNode? FindOfOtherCluster(NodeReport report, IEnumerable<SurveyedNode> reached) =>
        reached.FirstOrDefault(known => report.ClusterId.Length > 0
            && known.Report!.ClusterId is { Length: > 0 } theirs && theirs != report.ClusterId);

    private bool IsOfCluster(SurveyedNode node, IEnumerable<SurveyedNode> reached)
    {
        SurveyedNode? other = FindOfOtherCluster(node.Report!, reached);
        return other is not null && seeds.Any(seed => seed.Address == node.Address)
            ? throw new ArgumentException(
                $"{node.Address} and {other.Address} belong to different clusters. Give the endpoints of one cluster.")
            : other is null;
    }

    private async Task<SurveyedNode> AskAsync(MemberReport target, CallLimits limits)
    {
        SurveyedNode node = new(target.NodeId, target.Address, NodeState.Unreachable);
        if (connect(target) is not { } channel)
        {
            string refusal = $"The connection settings do not allow the address '{target.Address}'.";
            return node with { Error = refusal, WasAsked = false };
        }

        try
        {
            DateTimeOffset sentAt = Now;
            NodeReport report = await ReadAsync(channel, limits).ConfigureAwait(false);
            DateTimeOffset now = Now;
            if (report.NodeId == 0)
            {
                return node with
                {
                    Error = "It is a gateway. Give the address of a node.",
                    GatewayUptimeMs = report.UptimeMs,
                };
            }

            return node with
            {
                Id = target.NodeId == 0 ? report.NodeId : target.NodeId,
                State = NodeState.Reported,
                Report = report,
                ReceivedAt = now,
                RoundTrip = now - sentAt,
            };
        }
        catch (CallException e)
        {
            return node with
            {
                State = Denials.Find(e) is null ? NodeState.Unreachable : NodeState.Denied,
                Error = e.Status.Detail,
                IsStarting = ErrorDetails.Find(e)?.Reason == RejectReason.Starting,
            };
        }
    }

    // A gateway says that it lacks the service. Its report has only its uptime.
    private async Task<NodeReport> ReadAsync(NodeChannel channel, CallLimits limits)
    {
        try
        {
            return await channel.UnaryAsync<NodeReportRequest, NodeReport>(
                static (node, request, options) => node.Diagnostics.GetReportAsync(request, options), Request, limits)
                .ConfigureAwait(false);
        }
        catch (CallException e) when (e.StatusCode == StatusCode.Unimplemented && ErrorDetails.Find(e) is not null)
        {
            StatusResponse status =
                await channel.UnaryAsync(KeyValueMethods.Status, new(), limits).ConfigureAwait(false);
            return new() { UptimeMs = status.UptimeMs };
        }
    }
}
