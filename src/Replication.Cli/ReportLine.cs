using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Raft;

namespace Replication.Cli;

/// <summary>The lines on standard output: one JSON object each, for programs; people read standard error.</summary>
internal static class ReportLine
{
    public static void Initialized(int node, Guid cluster, Guid directory, string path) => Write(new()
    {
        ["event"] = "initialized",
        ["node"] = node,
        ["cluster"] = cluster,
        ["directory"] = directory,
        ["path"] = path,
    });

    public static void Waiting(int node) =>
        Write(new() { ["event"] = "waiting", ["node"] = node, ["pid"] = Environment.ProcessId });

    public static void Ready(int node, Uri address) => Write(new()
    {
        ["event"] = "ready",
        ["node"] = node,
        ["address"] = Plain(address),
        ["pid"] = Environment.ProcessId,
    });

    /// <summary>Reports where <c>--http</c> listens, if it does.</summary>
    public static void Http(Uri? address)
    {
        if (address is not null)
        {
            Write(new() { ["event"] = "http", ["address"] = Plain(address) });
        }
    }

    public static void Etcd(Uri? address)
    {
        if (address is not null)
        {
            Write(new() { ["event"] = "etcd", ["address"] = Plain(address) });
        }
    }

    public static void Stopping(int node, string signal) =>
        Write(new() { ["event"] = "stopping", ["node"] = node, ["signal"] = signal });

    public static void Stopped(int node) =>
        Write(new() { ["event"] = "stopped", ["node"] = node });

    public static void Members(GroupMembership group) => Write(new()
    {
        ["event"] = "members",
        ["group"] = group.Group,
        ["leader"] = group.Leader.Value,
        ["changing"] = group.IsChanging,
        ["members"] = group.Members.Members.ToJsonArray(Plain),
        ["outgoing"] = group.Members.Outgoing.ToJsonArray(Plain),
    });

    private static JsonObject Plain(RaftMember member) => new()
    {
        ["node"] = member.Id.Value,
        ["role"] = $"{member.Role}".ToLowerInvariant(),
        ["address"] = member.Address,
        ["priority"] = member.Priority,
        ["region"] = member.Region,
    };

    public static string Plain(Uri address) => address.GetLeftPart(UriPartial.Authority);

    public static void Write(JsonObject line)
    {
        Console.Out.WriteLine(line.ToJsonLine());
        Console.Out.Flush();
    }
}
