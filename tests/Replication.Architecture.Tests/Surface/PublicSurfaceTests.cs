using System.Reflection;

namespace Replication.Architecture.Tests.Surface;

/// <summary>Keeps the types of dependencies out of the public API.</summary>
public sealed class PublicSurfaceTests
{
    private static readonly string[] Vendors =
        ["FASTER.", "Google.Protobuf", "Microsoft.AspNetCore", "Grpc.", "MessagePack."];

    [Theory]
    [InlineData("Replication.Raft")]
    [InlineData("Replication.Core")]
    [InlineData("Replication")]
    [InlineData("Replication.Client")]
    public void No_vendors_type_stands_in_a_public_signature(string package)
    {
        (Type Owner, string Where, Type Type)[] all =
            [.. PublicSignatures.TypesInSignatures(Assembly.Load(package))];

        Assert.NotEmpty(all);
        Repository.AssertNone(
            all.Where(u => IsVendors(u.Type)).Select(u => $"{u.Where}: {u.Type.FullName}")
                .Distinct(StringComparer.Ordinal),
            "Wrap it in a type of this project; storage and network can be exchanged only as long as nobody sees "
                + "them.");
    }

    [Fact]
    public void A_vendors_type_would_be_found()
    {
        Assert.True(IsVendors(typeof(global::FASTER.core.FasterLog)));
        Assert.False(IsVendors(typeof(Replication.Raft.RaftConfig)));
        Assert.Contains(
            PublicSignatures.TypesInSignatures(typeof(Replication.Raft.RaftConfig).Assembly),
            u => u.Where.EndsWith("RaftConfig.HeartbeatInterval", StringComparison.Ordinal)
                && u.Type == typeof(TimeSpan));
    }

    private static bool IsVendors(Type type) =>
        Vendors.Any(v => (type.Namespace + ".").StartsWith(v, StringComparison.Ordinal));
}
