using Replication.Hosting;
using Replication.Storage.Engine;
using Replication.Storage.Tables;
using Replication.Testing.Conformance;

namespace Replication.Tests.Storage.Engine;

/// <summary>The built-in engine passes the suite for custom engines.</summary>
public sealed class EngineConformanceTests
{
    public static TheoryData<string> Cases => [.. SuiteOf(sizes: null).Cases.Select(each => each.Name)];

    [Theory]
    [MemberData(nameof(Cases))]
    public Task With_default_sizes(string name) => SuiteOf(sizes: null).RunAsync(name);

    [Theory]
    [MemberData(nameof(Cases))]
    public Task With_tiny_sizes(string name) => SuiteOf(TableSizes.Tiny).RunAsync(name);

    private static KeyValueEngineSuite SuiteOf(TableSizes? sizes) =>
        new(new LsmEngineFactory(sizes), new SegmentRecordLogFactory());
}
