using System.Collections.Concurrent;
using System.Reflection;
using Replication.Invoking;
using Replication.Testing.Conformance;

namespace Replication.Grpc.Tests.Stores;

[Trait("Size", "Large")]
public sealed class ConformanceTests
{
    // The classes that each kind of handle puts to the test.
    private static readonly (HandleKind Kind, string Store, string? Log, string? Invoker)[] Handles =
    [
        (HandleKind.Embedded, "KeyValueStore", "ReplicatedLog", null),
        (HandleKind.Remote, "RemoteKeyValueStore", "RemoteReplicatedLog", null),
        (HandleKind.PlacedHere, "InvokedStore", "InvokedLog", "RoutedCalls`1"),
        (HandleKind.PlacedElsewhere, "InvokedStore", "InvokedLog", "RoutedCalls`1"),
        (HandleKind.TwoClusters, "ConfiguredStore", "InvokedLog", "PrimaryCaller`1"),
        (HandleKind.Injected, "InvokedStore", "InvokedLog", "NodeInvoker`1"),
        (HandleKind.Forwarding, "ForwardingStore", "InvokedLog", "PrimaryCaller`1"),
        (HandleKind.View, "ConfiguredStore", null, null),
        (HandleKind.Authorized, "AuthorizedStore", null, null),
        (HandleKind.Local, "LocalStore", null, null),
    ];

    // Test code, and adapters of third-party libraries.
    private static readonly string[] Unsearched =
    [
        "Replication.Grpc.Tests", "Replication.TestSupport", "Replication.Testing", "Replication.Faster",
        "Replication.Federation.Sqlite",
    ];

    // The suite writes, so these are tested with their features.
    private static readonly string[] ReadOnlyHandles = ["FederatedStore"];

    private static readonly Type[] Seams =
        [typeof(IKeyValueStore), .. typeof(IKeyValueStore).GetInterfaces(), typeof(IReplicatedLog)];

    public static TheoryData<HandleKind> Stores => [.. Handles.Select(row => row.Kind)];

    public static TheoryData<HandleKind> Logs => [.. Handles.Where(row => row.Log is not null).Select(row => row.Kind)];

    [Theory]
    [MemberData(nameof(Stores))]
    public Task A_store_conforms(HandleKind handle) => RunAsync(
        handle, GroupKind.KeyValueStore, Handles.Single(row => row.Kind == handle).Store,
        store => new KeyValueStoreSuite(() => Task.FromResult((IKeyValueStore)store!)) { RequiresIndexes = true });

    [Theory]
    [MemberData(nameof(Logs))]
    public Task A_log_conforms(HandleKind handle) => RunAsync(
        handle, GroupKind.ReplicatedLog, Handles.Single(row => row.Kind == handle).Log,
        log => new ReplicatedLogSuite(() => Task.FromResult((IReplicatedLog)log!)) { RequiresEventStreams = true });

    [Fact]
    public void Every_store_log_and_invoker_has_a_row() => Assert.Equal(
        Handles.SelectMany(row => new[] { row.Store, row.Log, row.Invoker }).OfType<string>().Union(ReadOnlyHandles)
            .Order(),
        ProductClasses().Where(type => IsHandle(type) || IsInvoker(type)).Select(type => type.Name).Order());

    [Fact]
    public void No_handle_leaves_a_member_to_its_default() => Assert.Empty(
        from type in ProductClasses().Where(IsHandle)
        from seam in Seams.Where(type.IsAssignableTo)
        from method in type.GetInterfaceMap(seam).TargetMethods
        where method is { IsVirtual: true, DeclaringType.IsInterface: true }
        select $"{type.Name}.{method.Name}");

    private static IEnumerable<Type> ProductClasses() =>
        Directory.GetFiles(AppContext.BaseDirectory, "Replication*.dll").Select(Path.GetFileNameWithoutExtension)
            .Except(Unsearched).SelectMany(name => Assembly.Load(name!).GetTypes()).Where(type => !type.IsAbstract);

    private static bool IsHandle(Type type) =>
        type.IsAssignableTo(typeof(IKeyValueStore)) || type.IsAssignableTo(typeof(IReplicatedLog));

    private static bool IsInvoker(Type? type) => type is not null
        && ((type.IsGenericType && type.GetGenericTypeDefinition() == typeof(Invoker<>)) || IsInvoker(type.BaseType));

    private static async Task RunAsync(
        HandleKind handle, GroupKind kind, string? className, Func<object?, ConformanceSuite> suiteOf)
    {
        await using HandleRig rig = new(kind, suiteOf(null).Cases.Count);
        object[] handles = await rig.OpenAsync(handle);
        ConformanceCase[] cases = [.. handles.Select((each, index) => suiteOf(each).Cases[index])];
        ConcurrentQueue<Exception> failures = [];

        // An injected handle gets these writes before its node starts.
        ConformanceCase early = cases.Single(each => each.Name.StartsWith("Writes copy", StringComparison.Ordinal));
        await Task.WhenAll(TryAsync(early), rig.Application?.StartAsync() ?? Task.CompletedTask);
        await Parallel.ForEachAsync(
            cases.Except([early]), new ParallelOptions { MaxDegreeOfParallelism = 2 },
            (each, _) => new(TryAsync(each)));

        Assert.True(failures.IsEmpty, string.Join('\n', failures));
        Assert.Equal(className, handles[0].GetType().Name);

        async Task TryAsync(ConformanceCase each)
        {
            if (await Record.ExceptionAsync(each.RunAsync) is { } failure)
            {
                failures.Enqueue(failure);
            }
        }
    }
}
