using System.Text.Json;
using Replication.Grpc;
using Replication.Raft.Members;

namespace Replication.Cli;

/// <summary>The lines on standard output: one JSON object each, for programs; people read standard error.</summary>
internal static class ReportLine
{
    public static void Initialized(int node, Guid cluster, Guid directory, string path) =>
        Write(new { @event = "initialized", node, cluster, directory, path });

    public static void Waiting(int node) =>
        Write(new { @event = "waiting", node, pid = Environment.ProcessId });

    public static void Ready(int node, Uri address) =>
        Write(new { @event = "ready", node, address = Plain(address), pid = Environment.ProcessId });

    /// <summary>Reports where <c>--http</c> listens, if it does.</summary>
    public static void Http(Uri? address)
    {
        if (address is not null)
        {
            Write(new { @event = "http", address = Plain(address) });
        }
    }

    public static void Stopping(int node, string signal) =>
        Write(new { @event = "stopping", node, signal });

    public static void Stopped(int node) =>
        Write(new { @event = "stopped", node });

    public static void Members(GroupMembership group) => Write(new
    {
        @event = "members",
        group = group.Group,
        leader = group.Leader.Value,
        changing = group.IsChanging,
        members = group.Members.Members.Select(Plain),
        outgoing = group.Members.Outgoing.Select(Plain),
    });

    private static object Plain(RaftMember member) => new
    {
        node = member.Id.Value,
        role = $"{member.Role}".ToLowerInvariant(),
        address = member.Address,
        priority = member.Priority,
        region = member.Region,
    };

    public static string Plain(Uri address) => address.GetLeftPart(UriPartial.Authority);

    public static void Write(object line)
    {
        Console.Out.WriteLine(JsonSerializer.Serialize(line));
        Console.Out.Flush();
    }
}
