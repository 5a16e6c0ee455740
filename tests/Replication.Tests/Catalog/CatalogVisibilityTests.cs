using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Replication.Hosting;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Catalog;

public sealed class CatalogVisibilityTests
{
    [Fact]
    public async Task Metrics_and_inspections_have_the_catalog_from_the_start()
    {
        Guid id = Guid.NewGuid();
        ConcurrentDictionary<string, bool> measured = new();
        using MeterListener listener = Listen(id, group => measured[group] = true);
        await using TestCluster cluster = await TestCluster.StartAsync(founders: [Member(1)], id: id);
        await cluster.Node(1).ListStoresAsync();

        listener.RecordObservableInstruments();
        await cluster.StopNodeAsync(cluster.Node(1));

        string[] groups = ["(catalog)", "audit", Store];
        Assert.Equal(groups, measured.Keys.Order(StringComparer.Ordinal));
        Assert.Equal(groups, DataDirectoryInspection.Read(cluster.DiskOf(1)).Groups.Select(group => group.Name));
    }

    [Fact]
    public async Task No_node_lists_a_declared_store_as_one_that_programs_may_delete()
    {
        await using TestCluster cluster = await TestCluster.StartAsync(
            CatalogCluster.Configure,
            node => node.KeyValueStores[0] = node.Options.NodeId.Value == 1 ? Store : "next",
            founders: [Member(1), Member(2)]);
        await CreateAsync(cluster.Node(1), "created");
        await cluster.CreateAsync(new("own", GroupKind.KeyValueStore));
        await UntilAsync(() => cluster.Node(1).Groups.Contains("next"));

        IReadOnlyList<StoreInfo> stores = await RetryAsync(() => cluster.Node(1).ListStoresAsync());

        Assert.Equal(["created"], stores.Where(store => store.IsInCatalog).Select(store => store.Name));
        Assert.Equal(["audit", "next", Store], stores.Where(store => store.IsDeclared).Select(store => store.Name));
    }

    private static MeterListener Listen(Guid cluster, Action<string> measured)
    {
        MeterListener listener = new();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Tags?.Contains(new(MetricNames.ClusterId, cluster.ToString())) == true)
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>((_, _, tags, _) => Note(tags));
        listener.SetMeasurementEventCallback<double>((_, _, tags, _) => Note(tags));
        listener.Start();
        return listener;

        void Note(ReadOnlySpan<KeyValuePair<string, object?>> tags)
        {
            foreach ((string key, object? value) in tags)
            {
                if (key == MetricNames.GroupName)
                {
                    measured((string)value!);
                }
            }
        }
    }
}
