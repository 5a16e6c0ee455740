using Replication.Testing.Conformance;
using Replication.Testing.Conformance.Stores;

namespace Replication.Grpc.Tests.Stores;

public sealed class ConformanceTests : SingleNodeTest
{
    public static TheoryData<string, bool> StoreCases => CasesOf(new KeyValueStoreSuite(() => null!));

    public static TheoryData<string, bool> LogCases => CasesOf(new ReplicatedLogSuite(() => null!));

    [Theory]
    [MemberData(nameof(StoreCases))]
    public Task A_store_conforms(string name, bool isRemote) =>
        new KeyValueStoreSuite(() => Task.FromResult(StoreOf(isRemote))).RunAsync(name);

    [Theory]
    [MemberData(nameof(LogCases))]
    public Task A_log_conforms(string name, bool isRemote) =>
        new ReplicatedLogSuite(() => Task.FromResult(LogOf(isRemote))) { RequiresEventStreams = true }.RunAsync(name);

    private static TheoryData<string, bool> CasesOf(ConformanceSuite suite)
    {
        TheoryData<string, bool> data = [];
        foreach (ConformanceCase each in suite.Cases)
        {
            data.Add(each.Name, false);
            data.Add(each.Name, true);
        }

        return data;
    }
}
