using Microsoft.Extensions.DependencyInjection;
using Replication;

namespace Recipes;

public static class CollectionRecipes
{
    public static async Task<JsonPage<Order>> UseViewsAsync(JsonCollection<Order> orders)
    {
        // snippet: views
        await orders.WithDurability(WriteDurability.All).WithExpiry(TimeSpan.FromDays(30))
            .UpsertAsync("7", new Order("tea", 2));
        JsonPage<Order> page = await orders.WithConsistency(ReadConsistency.BoundedStaleness(TimeSpan.FromSeconds(5)))
            .GetPageAsync();
        // end
        return page;
    }

    public static async Task<string> WithdrawAsync(JsonCollection<int> balances)
    {
        // snippet: value
        JsonTransactionResult<int> result = await balances.TransactAsync(async tx =>
        {
            int left = ((await tx.GetAsync(balances, "ada"))?.Value ?? 0) - 30;
            if (left < 0)
            {
                return tx.Abort("The balance is too low.");
            }

            tx.Replace(balances, "ada", left);
            return tx.Commit(left);
        });
        string answer = result.Succeeded ? $"{result.Value} left" : $"{result.Reason}";
        // end
        return answer;
    }

    public static void AddTotals(IServiceCollection services)
    {
        // snippet: inbox
        services.AddJsonCollection<int>("orders", "totals/");
        services.AddLogConsumer<Totals>(log: "events", name: "totals").AddInbox(store: "orders", consumer: "totals");
        // end
    }
}

// snippet: handler
public sealed class Totals(Inbox inbox, JsonCollection<int> totals) : ILogHandler
{
    public async ValueTask HandleAsync(LogRecord record, CancellationToken cancellationToken)
    {
        Order order = record.ReadJson<Order>()!;
        await inbox.TransactAsync(record, async tx =>
        {
            int sold = (await tx.GetAsync(totals, order.Item))?.Value ?? 0;
            tx.Upsert(totals, order.Item, sold + order.Quantity);
            return tx.Commit();
        }, cancellationToken);
    }
}
// end
