using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Replication;
using Replication.Federation;

namespace ShopService.Seating;

/// <summary>The whole service. It adds transactions, indexes, an inbox, a queue, and federated reads.</summary>
internal sealed class SeatingShop<TOrder>(ShopSettings settings) : Shop<TOrder>(settings)
    where TOrder : Order
{
    protected override void Register(WebApplicationBuilder builder, ReplicationNodeBuilder node)
    {
        IServiceCollection services = builder.Services;
        services.HasIndex<TOrder>("customer", order => order.Customer)
            .HasUniqueIndex<TOrder>("coupon", order => order.Coupon);
        if (Settings.Has("index"))
        {
            services.HasIndex<TOrder>("shipped", order => order.Shipped, order => order.Seat);
        }

        services.AddJsonCollection<string>(Store, "seats/");
        node.AddPartitionedStore(Receipts.Store, partitions: 2);
        services.AddJsonCollection<int>(Receipts.Store, "receipts/");
        services.AddInboxConsumer<Receipts>(Log, "receipts", Receipts.Store, tagOf: Receipts.OrderOf);
        services.AddJsonCollection<double>(Store, "reminders/");
        services.AddJsonQueue<Reminder>(Store, "reminders").AddHandler<Reminders>();
        Catalog.Register(builder, Store);
    }

    protected override void Map(RouteGroupBuilder api)
    {
        base.Map(api);
        api.MapGet("/indexes/{name}", (string name, string? customer, bool? shipped, JsonCollection<TOrder> orders) =>
        {
            object?[] values = customer is not null ? [customer] : shipped is not null ? [shipped] : [];
            return IdsAsync(next => orders.Index(name).GetPageAsync(values, pageSize: 500, continuationToken: next));
        });
        api.MapGet("/federated", (FederatedReader reader) =>
            IdsAsync(next => reader.AsCollection<TOrder>("sales/").GetPageAsync(500, next)));
    }

    protected override async Task<IResult> PlaceAsync(string id, TOrder order, bool isGeo, IServiceProvider services)
    {
        var orders = services.GetRequiredService<JsonCollection<TOrder>>();
        var seats = services.GetRequiredService<JsonCollection<string>>();
        orders = isGeo ? orders.WithDurability(WriteDurability.GeoAcked()) : orders;
        order = order with { Price = await Catalog.GetPriceAsync(services) };
        JsonTransactionResult result = await orders.TransactAsync(async tx =>
        {
            if (await tx.GetAsync(seats, $"{order.Seat}") is not null)
            {
                return tx.Abort("The seat is sold.");
            }

            tx.Upsert(seats, $"{order.Seat}", id);
            tx.Add(orders, id, order, Event("placed", id));
            Reminders.Enqueue(tx, services.GetRequiredService<JsonQueue<Reminder>>(), id);
            return tx.Commit();
        });
        return result.Succeeded ? Results.Ok(order) : Results.Conflict($"{result.Status}");
    }

    private static async Task<List<string>> IdsAsync(Func<string?, Task<JsonPage<TOrder>>> read)
    {
        List<string> ids = [];
        string? next = null;
        do
        {
            JsonPage<TOrder> page = await read(next);
            ids.AddRange(page.Items.Select(item => item.Id));
            next = page.ContinuationToken;
        }
        while (next is not null);
        return ids;
    }
}
